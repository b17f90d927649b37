//go:build !linux

package forward

import "net"

// pending returns 0, because only Linux copies between sockets in the kernel.
func pending(net.Conn) int { return 0 }
