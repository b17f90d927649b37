package world

import (
	"context"
	"net"
	"sync/atomic"
)

// Usage is what a vendor would bill: the connections to a proxy, and all bytes on them.
type Usage struct {
	Connections int64
	// Up is from the clients to the proxy, and Down the reverse.
	Up, Down int64
}

// meter is a listener that counts the usage of its connections, and closes them with itself.
type meter struct {
	net.Listener
	open                  context.Context
	end                   context.CancelFunc
	connections, up, down atomic.Int64
}

func newMeter(l net.Listener) *meter {
	open, end := context.WithCancel(context.Background())
	return &meter{Listener: l, open: open, end: end}
}

func (m *meter) usage() Usage { return Usage{m.connections.Load(), m.up.Load(), m.down.Load()} }

func (m *meter) Accept() (net.Conn, error) {
	c, err := m.Listener.Accept()
	if err != nil {
		return nil, err
	}
	m.connections.Add(1)
	return &meteredConn{Conn: c, meter: m, forget: context.AfterFunc(m.open, func() { _ = c.Close() })}, nil
}

func (m *meter) Close() error {
	defer m.end()
	return m.Listener.Close()
}

type meteredConn struct {
	net.Conn
	meter  *meter
	forget func() bool
	bytes  atomic.Int64
}

func (c *meteredConn) Read(b []byte) (int, error) {
	n, err := c.Conn.Read(b)
	c.meter.up.Add(int64(n))
	c.bytes.Add(int64(n))
	return n, err
}

func (c *meteredConn) Write(b []byte) (int, error) {
	c.meter.down.Add(int64(len(b))) // first, so that the count includes all that a client has read
	n, err := c.Conn.Write(b)
	c.meter.down.Add(int64(n - len(b)))
	c.bytes.Add(int64(n))
	return n, err
}

func (c *meteredConn) Close() error {
	c.forget()
	return c.Conn.Close()
}
