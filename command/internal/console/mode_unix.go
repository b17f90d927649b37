//go:build linux || darwin

package console

import "golang.org/x/sys/unix"

// inLineMode reports whether this process is in the foreground of a terminal that no program reads single keys from.
func inLineMode(fd int) bool {
	own, _ := unix.Getpgid(0) // cannot fail for this process
	if foreground, err := unix.IoctlGetInt(fd, unix.TIOCGPGRP); err == nil && foreground != own {
		return false
	}
	mode, err := unix.IoctlGetTermios(fd, getTermios)
	return err == nil && mode.Lflag&unix.ICANON != 0
}
