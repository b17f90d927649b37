//go:build !unix

package cli

import "syscall"

// raise does nothing: processes have only exit codes here.
func raise(syscall.Signal, int) {}
