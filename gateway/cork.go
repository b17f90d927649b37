package gateway

import (
	"net"
	"sync"
)

// corkSize holds what one copy of a body yields: 32 KiB, the server's buffer, and the overhead of TLS.
const corkSize = 40 << 10

// cork is the connection below the TLS of a client. It gathers the records of a response, because the HTTP server writes a page in
// several parts, package tls writes each record by itself, and a system call costs more than the encryption.
type cork struct {
	net.Conn
	buffers *sync.Pool // of *[corkSize]byte

	mu   sync.Mutex
	held []byte // nil unless writes are gathered
}

// hold gathers writes until release is called.
func (c *cork) hold() {
	buffer, ok := c.buffers.Get().(*[corkSize]byte)
	if !ok {
		buffer = new([corkSize]byte)
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.held = buffer[:0]
}

func (c *cork) Write(b []byte) (int, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if len(c.held)+len(b) > cap(c.held) {
		if err := c.send(); err != nil {
			return 0, err
		}
	}
	if len(b) > cap(c.held) {
		return c.Conn.Write(b)
	}
	c.held = append(c.held, b...)
	return len(b), nil
}

func (c *cork) flush() error {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.send()
}

// release sends what is held, and lets further writes pass.
func (c *cork) release() {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.held != nil {
		_ = c.send()
		c.buffers.Put((*[corkSize]byte)(c.held[:corkSize]))
		c.held = nil
	}
}

// send closes the connection after an error, which package tls does not see.
func (c *cork) send() (err error) {
	if len(c.held) > 0 {
		if _, err = c.Conn.Write(c.held); err != nil {
			_ = c.Close()
		}
		c.held = c.held[:0]
	}
	return err
}
