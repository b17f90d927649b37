//go:build unix

package cli

import (
	"fmt"
	"syscall"
)

// raise replaces the process by a shell that sends itself a signal, because Go's runtime keeps its handlers for most signals: it
// ignores SIGUSR1, and prints its stacks for SIGSEGV. The first process of a container survives its own signals, and exits with
// the code. raise returns on a system without a shell.
func raise(s syscall.Signal, code int) {
	_ = syscall.Exec("/bin/sh", []string{"sh", "-c", fmt.Sprintf("ulimit -c 0; kill -%d $$; exit %d", s, code)}, nil)
}
