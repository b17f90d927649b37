package mocknet

import (
	"maps"
	"net"
	"sync"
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
	connections, up, down atomic.Int64
	open                  sync.Map // of *meteredConn
	closed                atomic.Bool
}

func (m *meter) usage() Usage { return Usage{m.connections.Load(), m.up.Load(), m.down.Load()} }

func (m *meter) Accept() (net.Conn, error) {
	c, err := m.Listener.Accept()
	if err != nil {
		return nil, err
	}
	m.connections.Add(1)
	metered := &meteredConn{Conn: c, meter: m}
	m.open.Store(metered, nil)
	if m.closed.Load() { // Close may have missed it
		_ = metered.Close()
	}
	return metered, nil
}

// cut lists the connections before it closes one, because a client may answer that with a new connection, which must stay.
func (m *meter) cut() {
	for c := range maps.Collect(m.open.Range) {
		_ = c.(*meteredConn).Close()
	}
}

func (m *meter) Close() error {
	m.closed.Store(true)
	defer m.cut()
	return m.Listener.Close()
}

type meteredConn struct {
	net.Conn
	meter *meter
	bytes atomic.Int64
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
	c.meter.open.Delete(c)
	return c.Conn.Close()
}
