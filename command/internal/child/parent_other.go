//go:build unix && !linux

package child

import "syscall"

// dieWithParent returns nil: only Linux can do that.
func dieWithParent() *syscall.SysProcAttr { return nil }
