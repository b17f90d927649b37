package dial

import (
	"errors"
	"net"
	"sync/atomic"
)

// Usage counts the bytes of connections to proxies, below TLS, as a vendor does. The zero value is ready, and safe for concurrent use.
type Usage struct{ sent, received atomic.Int64 }

// Take returns the bytes since the last call.
func (u *Usage) Take() (sent, received int64) { return u.sent.Swap(0), u.received.Swap(0) }

// Uncounted returns the connection that DialContext has made, which a relay can splice, and reports whether the caller must count
// its bytes from now on. It returns a connection with TLS as it is.
func Uncounted(conn net.Conn) (net.Conn, bool) {
	if c, ok := conn.(*counted); ok {
		return c.Conn, true
	}
	return conn, false
}

type counted struct {
	net.Conn
	usage *Usage
}

func (c *counted) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p)
	c.usage.received.Add(int64(n))
	return n, err
}

// Write counts first, because the answer may be complete before it returns.
func (c *counted) Write(p []byte) (int, error) {
	c.usage.sent.Add(int64(len(p)))
	return c.Conn.Write(p)
}

func (c *counted) CloseWrite() error {
	if half, ok := c.Conn.(interface{ CloseWrite() error }); ok {
		return half.CloseWrite()
	}
	return errors.ErrUnsupported
}
