package route

import (
	"cmp"
	"container/list"
	"context"
	"crypto/tls"
	"crypto/x509"
	"net"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/proxyfleet/fleet/internal/network/dial"
	"github.com/proxyfleet/fleet/internal/network/forward"
	"github.com/proxyfleet/fleet/lease"
)

// link is a connection through one proxy to one site, for one exchange at a time. Its transport dials again if the connection
// was closed while it was idle.
type link struct {
	key       linkKey // zero if the link is not reused
	transport *http.Transport
	line      *forward.Line // or nil; see sendDirect
	usage     dial.Usage
	dials     atomic.Int32 // for the current request

	mu     sync.Mutex
	conn   net.Conn
	closed bool

	idle   *list.Element // guarded by the pool
	expiry *time.Timer   // likewise
}

// linkKey has everything in which two requests must agree to share a connection.
type linkKey struct {
	proxy, incarnation string
	url                string // of the proxy, with its login
	tls                lease.TLS
	scheme, host       string // of the site
	address            string // see Request.Address
	client, session    string // a site must not see two of either on one connection
}

// linkFor returns an idle link for an exchange, or a new one.
func (rt *Router) linkFor(x *exchange) *link {
	granted, req, asked := &x.attempt.lease.Lease, x.request, &x.route.request
	var key linkKey
	if rt.cfg.Reuse.allows(granted.Proxy) && mayShare(req) {
		key = linkKey{
			x.attempt.Proxy, granted.Incarnation, granted.Proxy.RevealURL().String(), granted.Proxy.TLS,
			req.URL.Scheme, req.URL.Host, asked.Address, asked.Client, asked.Session,
		}
		if l := rt.pool.take(key); l != nil {
			return l
		}
	}
	l := &link{key: key}
	l.replace(x.newTransport())
	return l
}

// newTransport returns a transport that shares nothing with any other.
func (x *exchange) newTransport() *http.Transport {
	rt := x.route.rt
	t := rt.cfg.Base.Clone()
	if t.Proxy = nil; x.relayed() {
		proxyURL := x.attempt.lease.Proxy.RevealURL()
		proxyURL.Scheme = "http" // the dialer adds TLS
		t.Proxy = http.ProxyURL(proxyURL)
	}
	if c := t.TLSClientConfig; c != nil {
		c.ClientSessionCache = nil // a resumed session would tie two proxies together
	}
	switch {
	case rt.http1Only.Get(x.request.URL.Host):
		t.TLSNextProto, t.ForceAttemptHTTP2, t.TLSClientConfig.NextProtos = nil, false, []string{"http/1.1"}
	case t.TLSNextProto["h2"] != nil: // it would use the connections of Base, and of all other links
		t.TLSNextProto, t.ForceAttemptHTTP2 = nil, true
	}
	return t
}

// replace gives the link another transport, and closes the connection of the previous one.
func (l *link) replace(t *http.Transport) {
	l.HangUp()
	l.mu.Lock() // an exchange that is overtaken closes the link from another goroutine
	defer l.mu.Unlock()
	l.transport, t.DialContext = t, l.dial
}

// HangUp closes the connection without blocking. The next request dials again.
func (l *link) HangUp() {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.conn != nil {
		dial.Abort(l.conn)
	}
}

func (l *link) roundTrip(req *http.Request, direct bool) (*http.Response, error) {
	if l.dials.Store(0); direct {
		return l.sendDirect(req)
	}
	return l.transport.RoundTrip(req)
}

// mayShare reports whether a request may share a connection. It must be safe to repeat if that is stale, and must neither log the
// whole connection in nor take it over.
func mayShare(r *http.Request) bool {
	scheme, _, _ := strings.Cut(r.Header.Get("Authorization"), " ")
	return replayable(r) && !hasBody(r) && r.Header["Upgrade"] == nil && !strings.EqualFold(scheme, "NTLM") && !strings.EqualFold(scheme, "Negotiate")
}

func (l *link) dial(ctx context.Context, _, address string) (net.Conn, error) {
	conn, err := l.connect(ctx, address)
	if err != nil {
		return nil, err
	}
	return forward.Upstream(conn), nil
}

// connect makes the connection of the link, for the exchange in ctx.
func (l *link) connect(ctx context.Context, address string) (net.Conn, error) {
	x, _ := ctx.Value(exchangeKey{}).(*exchange)
	if l.dials.Add(1) > maxDials {
		return nil, errRedialing
	}
	_, end := x.route.rt.span(x.ctx, "dial", x.attempt.Proxy)
	conn, err := x.dial(cmp.Or(x.route.request.Address, address))
	end(err != nil)
	if err != nil {
		return nil, err
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.closed {
		dial.Abort(conn)
		return nil, net.ErrClosed
	}
	l.conn = conn
	return conn, nil
}

func (l *link) close() {
	l.mu.Lock()
	if l.closed = true; l.conn != nil {
		dial.Abort(l.conn)
	}
	t := l.transport
	l.mu.Unlock()
	t.CloseIdleConnections()
}

// dial connects to the proxy of a relayed request, and otherwise through it to the address. It does not use the context of
// net/http, which outlives the exchange.
func (x *exchange) dial(address string) (net.Conn, error) {
	rt := x.route.rt
	timeout := rt.cfg.DialTimeout
	if !x.relayed() {
		timeout = rt.tunnelTimeout(x.attempt)
	}
	ctx, cancel := context.WithTimeout(x.ctx, timeout)
	defer cancel()
	proxy := rt.dialProxy(x.attempt.lease.Proxy)
	x.stage.Store(connecting)
	if x.relayed() {
		return dial.Dialer{DialContext: rt.cfg.Base.DialContext, Usage: &x.link.usage}.Connect(ctx, proxy)
	}
	d, err := x.tunnelDialer(ctx, address, proxy.SOCKS())
	if err != nil {
		x.stage.Store(preparing)
		return nil, err
	}
	conn, _, err := d.Tunnel(ctx, proxy, address) // HTTP and TLS servers send nothing ahead
	if err == nil {
		rt.noteTunnel(x.attempt)
		x.stage.Store(securing)
	}
	return conn, err
}

// tunnelDialer returns a dialer with the settings that Config.Base has for CONNECT.
func (x *exchange) tunnelDialer(ctx context.Context, address string, socks bool) (d dial.Dialer, err error) {
	base, proxyURL := x.route.rt.cfg.Base, x.attempt.lease.Proxy.RevealURL()
	d.Usage = &x.link.usage
	d.DialContext = func(ctx context.Context, network, address string) (net.Conn, error) {
		conn, err := base.DialContext(ctx, network, address)
		if err == nil {
			x.stage.Store(asking)
		}
		return conn, err
	}
	if hook := base.OnProxyConnectResponse; hook != nil {
		d.OnResponse = func(resp *http.Response) error {
			if resp.StatusCode != http.StatusOK {
				return nil
			}
			return hook(ctx, proxyURL, resp.Request, resp)
		}
	}
	if d.Header = base.ProxyConnectHeader; base.GetProxyConnectHeader != nil && !socks {
		d.Header, err = base.GetProxyConnectHeader(ctx, proxyURL, address)
	}
	return d, err
}

// dialProxy describes an endpoint to the dialer.
func (rt *Router) dialProxy(e lease.Endpoint) dial.Proxy {
	p := dial.Proxy{Scheme: e.Scheme, Host: e.Host, Port: e.Port, User: e.User, Password: e.Password, Rotating: e.Rotating, TLS: rt.cfg.ProxyTLS}
	if e.TLS == (lease.TLS{}) {
		return p
	}
	p.TLS = cmp.Or(p.TLS.Clone(), &tls.Config{})
	p.TLS.ServerName, p.TLS.InsecureSkipVerify = e.TLS.ServerName, e.TLS.InsecureSkipVerify
	if e.TLS.CA != "" {
		p.TLS.RootCAs = x509.NewCertPool() // trusts nothing if the CA cannot be read
		p.TLS.RootCAs.AppendCertsFromPEM([]byte(e.TLS.CA))
	}
	return p
}
