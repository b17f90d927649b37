package forward

import (
	"context"
	"errors"
	"io"
	"net"
	"net/http"
	"sync"
	"time"
)

// halfCloseWindow is how soon after its last byte a client ends its direction if it still wants the response. TCP shows a
// half-close and a close alike, so a later end counts as a client that has given up.
const halfCloseWindow = time.Second

// Serve is [http.Server.Serve] for a forward proxy. It also serves paths that are not valid percent-encoding, such as /100%, and
// clients that half-close after their request.
//
// It changes s. ConnContext and ConnState see the connections of l. A hijacked connection returns that of l from
// its method NetConn.
func Serve(s *http.Server, l net.Listener) error {
	type key struct{}
	handler, connContext, connState := s.Handler, s.ConnContext, s.ConnState
	s.DisableGeneralOptionsHandler = true // every request must pass clientConn.serve
	s.ConnContext = func(ctx context.Context, conn net.Conn) context.Context {
		c, _ := conn.(*clientConn)
		if connContext != nil {
			ctx = connContext(ctx, c.Conn)
		}
		c.base = ctx
		return context.WithValue(ctx, key{}, c)
	}
	s.ConnState = func(conn net.Conn, state http.ConnState) {
		c, _ := conn.(*clientConn)
		if state == http.StateIdle {
			c.awaitRequest()
		}
		if connState != nil {
			connState(c.Conn, state)
		}
	}
	s.Handler = http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		c, _ := r.Context().Value(key{}).(*clientConn)
		c.serve(handler, w, r)
	})
	return s.Serve(clientListener{l})
}

type clientListener struct{ net.Listener }

func (l clientListener) Accept() (net.Conn, error) {
	conn, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	return &clientConn{Conn: conn}, nil
}

// clientConn is the connection of a client, as the HTTP server sees it.
type clientConn struct {
	net.Conn
	base context.Context // unlike that of a request, it does not end with the client's direction

	mu         sync.Mutex
	line       requestLine
	speller    speller
	halfClosed bool
	served     bool // the handler has returned, and the server discards the rest of the body
}

func (c *clientConn) awaitRequest() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.line, c.served = requestLine{}, false
	c.speller.restart()
}

// serve calls h with the request as the client sent it, and with a context that outlasts a half-close.
func (c *clientConn) serve(h http.Handler, w http.ResponseWriter, r *http.Request) {
	ctx, cancel := context.WithCancel(c.base)
	defer cancel()
	defer context.AfterFunc(r.Context(), func() {
		c.mu.Lock()
		defer c.mu.Unlock()
		if !c.halfClosed {
			cancel()
		}
	})()

	c.mu.Lock()
	r = r.WithContext(c.speller.into(ctx)) //nolint:contextcheck // see base
	ok := c.line.restore(r)
	c.mu.Unlock()
	if ok {
		h.ServeHTTP(w, r)
	} else {
		w.Header().Set("Connection", "close")
		http.Error(w, "send this request again without pipelining", http.StatusBadRequest)
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.served = true
}

func (c *clientConn) Read(p []byte) (int, error) {
	began := time.Now()
	n, err := c.Conn.Read(p)
	c.mu.Lock()
	defer c.mu.Unlock()
	c.speller.read(p[:n])
	c.line.mask(p[:n])
	if errors.Is(err, io.EOF) && time.Since(began) < halfCloseWindow { // the server starts a read at the end of each request
		c.halfClosed = true
	}
	return n, err
}

// SetReadDeadline keeps a limit on the rest of a body after an early response. The server would wait for it without one.
func (c *clientConn) SetReadDeadline(t time.Time) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.served && t.IsZero() {
		t = time.Now().Add(IdleTimeout)
	}
	return c.Conn.SetReadDeadline(t)
}

func (c *clientConn) CloseWrite() error { return halfClose(c.Conn) }

func (c *clientConn) NetConn() net.Conn { return c.Conn }

func halfClose(conn net.Conn) error {
	if half, ok := conn.(interface{ CloseWrite() error }); ok {
		return half.CloseWrite()
	}
	return errors.ErrUnsupported
}
