//go:build !linux

package forward

import "net"

// Pending returns 0, because only Linux copies between sockets in the kernel.
func Pending(net.Conn) int { return 0 }

func knowsPending(net.Conn) bool { return false }
