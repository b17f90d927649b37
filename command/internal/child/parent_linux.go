package child

import "syscall"

// dieWithParent has the kernel kill the child, though not its descendants.
func dieWithParent() *syscall.SysProcAttr { return &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL} }
