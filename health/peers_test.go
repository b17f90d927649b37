package health_test

import (
	"context"
	"crypto/tls"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strconv"
	"sync"
	"testing"

	"github.com/proxyfleet/fleet/health"
	"github.com/proxyfleet/fleet/internal/testbed/mocknet"
	"github.com/proxyfleet/fleet/internal/testbed/poll"
	"github.com/proxyfleet/fleet/secret"
)

// Peers of the prober that keep to their protocols, on loopback.

// patience bounds waits that should end at once.
const patience = poll.Patience

// origin is a web server that proxies reach: /ok answers 204, /teapot 418. It notes the requests it gets.
type origin struct {
	*httptest.Server
	mu       sync.Mutex
	requests []*http.Request
}

func newOrigin(t testing.TB, secure bool) *origin {
	t.Helper()
	o := &origin{}
	o.Server = startServer(t, secure, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		o.mu.Lock()
		o.requests = append(o.requests, r)
		o.mu.Unlock()
		w.Header().Set("Cache-Control", "max-age=3600")
		switch r.URL.Path {
		case "/teapot":
			w.WriteHeader(http.StatusTeapot)
		case "/page":
			_, _ = io.WriteString(w, "a page that may be cached")
		default:
			w.WriteHeader(http.StatusNoContent)
		}
	}))
	return o
}

func startServer(t testing.TB, secure bool, h http.Handler) *httptest.Server {
	t.Helper()
	return mocknet.Loopback(t).StartSite(mocknet.SiteConfig{Secure: secure}, h)
}

func (o *origin) seen() []*http.Request {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.requests
}

// forwardProxy is an HTTP proxy, in clear or inside TLS. With a user, it demands credentials.
func forwardProxy(t testing.TB, secure bool, user, password string) string {
	t.Helper()
	var c mocknet.ProxyConfig
	if secure {
		c.Scheme = "https"
	}
	if user != "" {
		c.Admit = mocknet.Login(user, password)
	}
	return mocknet.Loopback(t).StartProxy(c).Address()
}

// serve accepts connections on loopback and gives each to handle, until the test ends. It closes what handle leaves open.
func serve(t *testing.T, handle func(context.Context, net.Conn)) string {
	t.Helper()
	n := mocknet.Loopback(t)
	l := n.Listen(mocknet.AnyPort)
	n.ServeConns(l, handle)
	return l.Addr().String()
}

// terminator terminates TLS and forwards to another address.
func terminator(t *testing.T, to string) string {
	t.Helper()
	cfg := &tls.Config{Certificates: []tls.Certificate{mocknet.Certificate()}, MinVersion: tls.VersionTLS12}
	return serve(t, func(_ context.Context, c net.Conn) {
		if there, err := net.DialTimeout("tcp", to, patience); err == nil {
			mocknet.Splice(tls.Server(c, cfg), there)
		}
	})
}

// socksProxy is a SOCKS5 proxy. With a user, it demands credentials; hangUp makes it refuse them without an answer.
type socksProxy struct {
	user, password string
	hangUp         bool
}

func (p socksProxy) start(t *testing.T) string {
	t.Helper()
	c := mocknet.ProxyConfig{Scheme: "socks5"}
	switch {
	case p.hangUp:
		c.Admit = mocknet.LoginOr(p.user, p.password, mocknet.Answer{})
	case p.user != "":
		c.Admit = mocknet.Login(p.user, p.password)
	}
	return mocknet.Loopback(t).StartProxy(c).Address()
}

// through is a target that requests a URL through the proxy at an address.
func through(t testing.TB, scheme, address, rawURL string) health.Target {
	t.Helper()
	host, portText, err := net.SplitHostPort(address)
	if err != nil {
		t.Fatal(err)
	}
	port, err := strconv.Atoi(portText)
	if err != nil {
		t.Fatal(err)
	}
	one := target(key)
	one.Scheme, one.Host, one.Port, one.URL, one.Timeout = scheme, host, port, rawURL, patience
	one.TLS, one.ProxyTLS = mocknet.Trust(), mocknet.Trust()
	return one
}

func withLogin(t health.Target, user, password string) health.Target {
	t.User, t.Password = secret.New(user), secret.New(password)
	return t
}

// named is the URL with another host that leads to the same place.
func named(t *testing.T, rawURL, host string) string {
	t.Helper()
	u, err := url.Parse(rawURL)
	if err != nil {
		t.Fatal(err)
	}
	u.Host = net.JoinHostPort(host, u.Port())
	return u.String()
}
