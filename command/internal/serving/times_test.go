package serving

import (
	"io"
	"net"
	"testing"
	"testing/synctest"
	"time"
)

func TestStalledClientsAreClosed(t *testing.T) {
	for name, c := range map[string]struct {
		sent   string
		reads  bool
		closed time.Duration
	}{
		"in the header":        {"GET / HTTP/1.1\r\n", true, 10 * time.Second},
		"in the body":          {"POST / HTTP/1.1\r\nHost: a\r\nContent-Length: 2\r\n\r\n{", true, 30 * time.Second},
		"before the answer":    {quickRequest, false, time.Minute},
		"between two requests": {quickRequest, true, 2 * time.Minute},
	} {
		synctest.Test(t, func(t *testing.T) {
			client, server := net.Pipe()
			closed := make(chan struct{}, 2)
			serveLimited(t, io.Discard) <- closing{server, closed}
			began := time.Now()
			if _, _ = io.WriteString(client, c.sent); c.reads {
				go func() { _, _ = io.Copy(io.Discard, client) }()
			}
			if <-closed; time.Since(began).Truncate(time.Second) != c.closed {
				t.Errorf("%s: closed after %v, want %v", name, time.Since(began), c.closed)
			}
		})
	}
}

// closing is a connection that announces its end.
type closing struct {
	net.Conn
	closed chan<- struct{}
}

func (c closing) Close() error {
	c.closed <- struct{}{}
	return c.Conn.Close()
}
