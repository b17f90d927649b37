package local

import (
	"errors"
	"net"
	"os"
	"sync"
	"sync/atomic"
	"time"
)

// conns tracks the client and destination connections of one listener, including tunnels, which the HTTP server does not track.
type conns struct {
	mu      sync.Mutex
	clients int
	open    map[*conn]bool
	closed  bool
	empty   chan struct{} // closed when the last connection ends
}

func newConns() *conns {
	return &conns{open: map[*conn]bool{}, empty: make(chan struct{})}
}

// add tracks a connection. If the client limit is reached or the set is closed, it closes the connection and returns nil.
func (s *conns) add(raw net.Conn, isClient bool) *conn {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.closed || isClient && s.clients == maxClients {
		_ = raw.Close()
		return nil
	}
	c := &conn{Conn: raw, set: s, isClient: isClient, since: time.Now()}
	s.open[c] = true
	if isClient {
		s.clients++
	}
	return c
}

func (s *conns) remove(c *conn) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.open[c] {
		return
	}
	delete(s.open, c)
	if c.isClient {
		s.clients--
	}
	if s.closed && len(s.open) == 0 {
		close(s.empty)
	}
}

// drain refuses new connections and returns a channel that is closed when there are none any more.
func (s *conns) drain() <-chan struct{} {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.closed {
		s.closed = true
		if len(s.open) == 0 {
			close(s.empty)
		}
	}
	return s.empty
}

// close closes all connections, which ends their relays.
func (s *conns) close() {
	s.drain()
	s.mu.Lock()
	defer s.mu.Unlock()
	for c := range s.open {
		_ = c.Conn.Close()
	}
}

// conn is a connection that times out after tunnelIdle without traffic. The limit applies to all writes and to reads from a
// destination. Reads from a client are limited by the HTTP server or by the destination's side, until CloseWrite.
type conn struct {
	net.Conn
	set      *conns
	isClient bool
	since    time.Time
	moved    atomic.Int64 // time of the last traffic, relative to since
	ending   atomic.Bool  // nothing more is written
}

func (c *conn) touch() { c.moved.Store(int64(time.Since(c.since))) }

// idleAt returns when the connection times out without further traffic.
func (c *conn) idleAt() time.Time { return c.since.Add(time.Duration(c.moved.Load()) + tunnelIdle) }

func (c *conn) Read(p []byte) (int, error) {
	if c.isClient && !c.ending.Load() {
		return c.Conn.Read(p)
	}
	c.touch()
	for {
		limit := c.idleAt()
		if err := c.SetReadDeadline(limit); err != nil {
			return 0, err
		}
		n, err := c.Conn.Read(p)
		if n == 0 && errors.Is(err, os.ErrDeadlineExceeded) && c.idleAt().After(limit) {
			continue // the other direction moved meanwhile
		}
		c.touch()
		return n, err
	}
}

func (c *conn) Write(p []byte) (int, error) {
	if err := c.SetWriteDeadline(time.Now().Add(tunnelIdle)); err != nil {
		return 0, err
	}
	n, err := c.Conn.Write(p)
	c.touch()
	return n, err
}

// Close closes the connection and forgets it.
func (c *conn) Close() error {
	err := c.Conn.Close()
	c.set.remove(c)
	return err
}

// CloseWrite half-closes the connection and applies the idle limit to reads, including a pending one.
func (c *conn) CloseWrite() error {
	c.ending.Store(true)
	c.touch()
	if err := c.SetReadDeadline(c.idleAt()); err != nil {
		return err
	}
	if half, ok := c.Conn.(interface{ CloseWrite() error }); ok {
		return half.CloseWrite()
	}
	return nil
}

// unwrapped returns the underlying connection, so that the kernel can copy. The caller must enforce the idle limit.
func unwrapped(c net.Conn) net.Conn {
	if hijacked, ok := c.(interface{ NetConn() net.Conn }); ok {
		c = hijacked.NetConn()
	}
	if guarded, ok := c.(*conn); ok {
		return guarded.Conn
	}
	return c
}

// guardedListener puts the connections that it accepts into a set.
type guardedListener struct {
	net.Listener
	conns *conns
}

func (l guardedListener) Accept() (net.Conn, error) {
	for {
		raw, err := l.Listener.Accept()
		if err != nil {
			return nil, err
		}
		if c := l.conns.add(raw, true); c != nil {
			return c, nil
		}
	}
}
