package local

import (
	"context"
	"errors"
	"log/slog"
	"net"
	"net/http"
	"net/netip"
	"sync/atomic"
	"time"

	"github.com/proxyfleet/fleet/internal/network/forward"
)

// Limits on clients and destinations.
const (
	maxClients      = 1024
	maxHeaderBytes  = 64 << 10
	headerTimeout   = 10 * time.Second
	keepAlive       = 90 * time.Second // between two requests
	dialTimeout     = 10 * time.Second
	responseTimeout = 2 * time.Minute     // until the header of a response
	tunnelIdle      = forward.IdleTimeout // while nothing moves in either direction
)

// listener is the forward proxy of one instance.
type listener struct {
	address netip.AddrPort
	server  *http.Server
	idle    func() // closes the connections that are kept for later requests
	conns   *conns
	cancel  context.CancelFunc
	ended   chan struct{} // closed when the server has returned
	failed  atomic.Bool   // the server returned by itself
}

// listen opens the proxy of a record. Its connections leave from source, if that is valid.
func listen(r record, source netip.Addr, g guard, gate *gate, log *slog.Logger) (*listener, error) {
	socket, err := net.Listen("tcp", netip.AddrPortFrom(r.Address, uint16(r.Port)).String())
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithCancel(context.Background())
	l := &listener{address: netip.MustParseAddrPort(socket.Addr().String()), conns: newConns(), cancel: cancel, ended: make(chan struct{})}
	d := &dialer{guard: g, source: source, conns: l.conns}
	forwarder := newForwarder(gate, d.dial, log)
	l.idle = forwarder.transport.CloseIdleConnections
	l.server = newServer(ctx, forwarder, log)
	go l.serve(guardedListener{socket, l.conns}, log)
	return l, nil
}

// newServer returns the server of a proxy, with the limits of one connection. Requests end with ctx.
func newServer(ctx context.Context, h http.Handler, log *slog.Logger) *http.Server {
	return &http.Server{
		Handler:           h,
		ReadHeaderTimeout: headerTimeout,
		IdleTimeout:       keepAlive,
		MaxHeaderBytes:    maxHeaderBytes,
		BaseContext:       func(net.Listener) context.Context { return ctx },
		ErrorLog:          slog.NewLogLogger(log.Handler(), slog.LevelDebug),
	}
}

func (l *listener) serve(socket net.Listener, log *slog.Logger) {
	defer close(l.ended)
	if err := forward.Serve(l.server, socket); !errors.Is(err, http.ErrServerClosed) {
		l.failed.Store(true)
		log.Error("A proxy stopped accepting connections", "address", socket.Addr().String(), "error", err)
	}
}

// close stops accepting and closes all connections. It waits for Serve to return, because only then is the address free.
func (l *listener) close() {
	_ = l.server.Close()
	<-l.ended
	l.cancel()
	l.idle()
	l.conns.close()
}

// wait blocks until the server and all connections of a closed listener have ended.
func (l *listener) wait() {
	<-l.ended
	<-l.conns.drain()
}

// drain stops accepting, lets requests and then tunnels finish until ctx ends, closes the rest, and returns when all have
// ended.
func (l *listener) drain(ctx context.Context) {
	_ = l.server.Shutdown(ctx)
	l.idle()
	select {
	case <-l.conns.drain():
	case <-ctx.Done():
	}
	l.close()
	l.wait()
}
