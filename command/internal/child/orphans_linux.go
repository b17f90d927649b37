package child

import (
	"os"
	"unsafe"

	"golang.org/x/sys/unix"
)

// inheritsOrphans reports whether this process is the first one of a container, or a subreaper.
func inheritsOrphans() bool {
	var subreaper int32
	_, _, _ = unix.Syscall(unix.SYS_PRCTL, unix.PR_GET_CHILD_SUBREAPER, uintptr(unsafe.Pointer(&subreaper)), 0)
	return os.Getpid() == 1 || subreaper != 0
}
