package testenv

import (
	"net"
	"strconv"
	"testing"
)

// ReservePort returns a port that refuses connections until a server binds it with SO_REUSEADDR. A connection stays open on it,
// so that the kernel assigns it to no other socket during the test.
func ReservePort(t testing.TB) int {
	t.Helper()
	l, err := net.ListenTCP("tcp", nil) // some servers bind all addresses
	Check(t, err)
	defer l.Close()
	port := l.Addr().(*net.TCPAddr).Port
	near, err := new(net.Dialer).DialContext(t.Context(), "tcp", "127.0.0.1:"+strconv.Itoa(port))
	Check(t, err)
	t.Cleanup(func() { _ = near.Close() })
	far, err := l.Accept()
	Check(t, err)
	t.Cleanup(func() { _ = far.Close() })
	return port
}
