package gateway

import (
	"context"
	"net"
	"net/http"
	"sync"
	"time"

	"github.com/proxyfleet/fleet/internal/network/forward"
)

// The limits of HTTP/2. A window is how many bytes the gateway takes before their receiver reads them.
const (
	maxStreams     = 100 // requests in progress on one connection of a client
	maxFrame       = 16 << 10
	uploadWindow   = 64 << 10
	downloadWindow = 256 << 10
)

// serveStreams serves an inspected client that has chosen HTTP/2, in the background. Each has a server of its own, because net/http
// can send GOAWAY only to all clients of a server.
func (g *Gateway) serveStreams(c *client) {
	s := g.newServer(g.serveHTTP2)
	s.Protocols, s.HTTP2 = new(http.Protocols), &http.HTTP2Config{
		MaxConcurrentStreams: maxStreams, MaxReadFrameSize: maxFrame, MaxReceiveBufferPerStream: uploadWindow,
		MaxReceiveBufferPerConnection: maxStreams * uploadWindow, // streams that wait must not block the upload of another
	}
	s.Protocols.SetUnencryptedHTTP2(true)
	var wanted context.Context
	wanted, c.goAway = context.WithCancel(g.serving)
	// A shutdown reaches the client only after its preface. With a context that has ended, it sends GOAWAY and waits for nothing.
	watch := sync.OnceFunc(func() { context.AfterFunc(wanted, func() { _ = s.Shutdown(wanted) }) })
	s.ConnState = func(_ net.Conn, state http.ConnState) {
		g.idle.remove(c)
		if state == http.StateIdle {
			watch()
			g.idle.add(c)
		} else if state == http.StateClosed {
			c.goAway()
		}
	}
	_ = s.Serve(&single{c})
}

// single is a listener with one connection.
type single struct{ conn net.Conn }

func (l *single) Accept() (conn net.Conn, err error) {
	if conn, l.conn = l.conn, nil; conn == nil {
		return nil, net.ErrClosed
	}
	return conn, nil
}

func (*single) Close() error   { return nil }
func (*single) Addr() net.Addr { return &net.TCPAddr{} }

func (g *Gateway) serveHTTP2(w http.ResponseWriter, r *http.Request) {
	in := clientOf(r).inspected
	slot := g.streamSlot(r.Context(), in)
	if slot == nil {
		return
	}
	defer func() { <-slot }()
	s := stream{w, http.NewResponseController(w)}
	if r.ContentLength != 0 {
		forward.LimitBody(w, r)
	}
	if err := g.serveInspected(s, r, in); err != nil {
		g.refuseRequest(s, r, err)
	}
}

// stream is a response that fails if the client stops reading it, which does not block the connection.
type stream struct {
	http.ResponseWriter
	control *http.ResponseController
}

func (s stream) Unwrap() http.ResponseWriter { return s.ResponseWriter }

func (s stream) Write(b []byte) (int, error) {
	_ = s.control.SetWriteDeadline(time.Now().Add(forward.IdleTimeout))
	return s.ResponseWriter.Write(b)
}
