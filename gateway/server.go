package gateway

import (
	"context"
	"log/slog"
	"net"
	"net/http"
	"sync"

	"github.com/proxyfleet/fleet/internal/forward"
)

type clientKey struct{}

func clientOf(r *http.Request) *client {
	c, _ := r.Context().Value(clientKey{}).(*client)
	return c
}

func (g *Gateway) newServer() *http.Server {
	return &http.Server{
		Handler:           http.HandlerFunc(g.serveHTTP),
		ReadHeaderTimeout: headTimeout,
		IdleTimeout:       keepAlive,
		MaxHeaderBytes:    maxHead,
		BaseContext:       func(net.Listener) context.Context { return g.ctx },
		ConnContext:       func(ctx context.Context, c net.Conn) context.Context { return context.WithValue(ctx, clientKey{}, c) },
		ErrorLog:          slog.NewLogLogger(g.cfg.Logger.Handler(), slog.LevelWarn),

		DisableGeneralOptionsHandler: true, // it would answer without a token
	}
}

func (g *Gateway) serveHTTP(w http.ResponseWriter, r *http.Request) {
	forward.LimitBody(w, r)
	var err error
	switch c := clientOf(r); {
	case c.control != nil:
		err = g.serveControl(w, r, *c.control)
	case r.Method == http.MethodConnect:
		g.serveConnect(hijack(w, r), r)
	default:
		err = g.servePlain(w, r)
	}
	if err != nil {
		g.refuse(hijack(w, r), httpProtocol{}, err)
	}
}

// hijack takes the client of a request back from the HTTP server.
func hijack(w http.ResponseWriter, r *http.Request) *client {
	c := clientOf(r)
	if _, buffered, err := http.NewResponseController(w).Hijack(); err == nil { // fails only if it is taken or broken
		c.unread(buffered.Reader)
	}
	return c
}

// handoff is the listener by which the HTTP server receives clients. It stays open until the last client has gone.
type handoff struct {
	clients chan *client
	close   func()
}

func newHandoff() *handoff {
	clients := make(chan *client)
	return &handoff{clients, sync.OnceFunc(func() { close(clients) })}
}

func (h *handoff) pass(c *client) { h.clients <- c }

func (h *handoff) Accept() (net.Conn, error) {
	if c, ok := <-h.clients; ok {
		return c, nil
	}
	return nil, net.ErrClosed
}

func (h *handoff) Close() error {
	h.close()
	return nil
}

func (*handoff) Addr() net.Addr { return &net.TCPAddr{} }
