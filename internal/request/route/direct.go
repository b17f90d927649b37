package route

import (
	"cmp"
	"context"
	"crypto/tls"
	"net"
	"net/http"
	"time"

	"github.com/proxyfleet/fleet/internal/network/dial"
	"github.com/proxyfleet/fleet/internal/network/forward"
)

// direct reports whether a [forward.Line] may send the request, if the site chooses HTTP/1.1. The callers of leasehttp expect
// all settings of their transport to apply.
func (x *exchange) direct() bool {
	return x.route.rt.cfg.Gateway && x.request.URL.Scheme == "https" && survivesStale(x.request) && !needsOwnConnection(x.request)
}

// sendDirect sends a request over the line of the link, or over a new one. It gives the transport a connection that cannot be a line.
func (l *link) sendDirect(t *http.Transport, req *http.Request) (*http.Response, error) {
	if t.DialTLSContext != nil { // it has taken over
		return t.RoundTrip(req)
	}
	if l.line != nil && l.line.Reusable() {
		return l.line.RoundTrip(req)
	}
	l.HangUp()
	conn, err := l.secure(req.Context(), t, net.JoinHostPort(req.URL.Hostname(), cmp.Or(req.URL.Port(), "443")))
	if err != nil {
		return nil, err
	}
	if conn.ConnectionState().NegotiatedProtocol != "h2" && conn.SetDeadline(time.Time{}) == nil {
		l.line = forward.NewLine(conn, dial.Socket(conn), t)
		return l.line.RoundTrip(req)
	}
	ready := make(chan net.Conn, 1)
	ready <- conn
	l.line, t.DialTLSContext = nil, func(ctx context.Context, _, address string) (net.Conn, error) {
		select {
		case conn := <-ready:
			return conn, nil
		default:
			return l.secure(ctx, t, address)
		}
	}
	return t.RoundTrip(req)
}

// secure connects to a site, and verifies it.
func (l *link) secure(ctx context.Context, t *http.Transport, address string) (*tls.Conn, error) {
	tunnel, err := l.connect(address)
	if err != nil {
		return nil, err
	}
	config := t.TLSClientConfig.Clone()
	config.ServerName, _, _ = net.SplitHostPort(address)
	ctx, cancel := context.WithTimeout(ctx, t.TLSHandshakeTimeout)
	defer cancel()
	conn := tls.Client(tunnel, config)
	if err := conn.HandshakeContext(ctx); err != nil {
		dial.Abort(tunnel)
		return nil, err
	}
	return conn, nil
}
