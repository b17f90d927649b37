package forward

import (
	"net"
	"syscall"

	"golang.org/x/sys/unix"
)

// Pending returns how many bytes can be read from a socket without waiting, or 0 if that is unknown.
func Pending(conn net.Conn) (n int) {
	if socket, ok := conn.(*net.TCPConn); ok {
		if raw, err := socket.SyscallConn(); err == nil {
			_ = raw.Control(func(fd uintptr) {
				count, _ := unix.IoctlGetUint32(int(fd), syscall.TIOCINQ)
				n = int(count)
			})
		}
	}
	return n
}

// knowsPending reports whether [Pending] is exact for a connection.
func knowsPending(conn net.Conn) bool {
	_, ok := conn.(*net.TCPConn)
	return ok
}
