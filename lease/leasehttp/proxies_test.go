package leasehttp_test

import (
	"net/http"
	"net/http/httptest"
	"net/netip"
	"testing"

	"github.com/proxyfleet/fleet/internal/testbed/mocknet"
	"github.com/proxyfleet/fleet/lease"
	"github.com/proxyfleet/fleet/secret"
)

const (
	user     = "crawler"
	password = "p:a@s/w d%41-planted"
)

// forward is a forward proxy whose requests leave from an address of its own, so that a target can tell it from others.
type forward struct {
	*mocknet.Proxy
	source string // an address of this machine
	scheme string
	asks   bool // for user and password
	// answer, if it returns true, answers in the proxy's place.
	answer func(w http.ResponseWriter, r *http.Request) bool
}

// newForward starts a proxy that speaks a scheme. It ends with the test.
func newForward(t testing.TB, scheme, source string) *forward {
	t.Helper()
	f, n := &forward{source: source, scheme: scheme}, mocknet.Loopback(t)
	host := source // where no other server takes the port of a closed proxy
	if scheme == "https" {
		host = "127.0.0.1" // as in the certificate
	}
	f.Proxy = n.StartProxy(mocknet.ProxyConfig{
		Scheme: scheme, Address: host + ":0", Dial: n.From(source),
		Intercept: func(w http.ResponseWriter, r *http.Request) bool { return f.answer != nil && f.answer(w, r) },
	})
	return f
}

// ask makes the proxy demand user and password.
func (f *forward) ask() {
	f.asks = true
	f.SetAdmit(mocknet.Login(user, password))
}

func (f *forward) close() { f.Kill() }

// endpoint is what a store leases.
func (f *forward) endpoint(name string) lease.Endpoint {
	address := netip.MustParseAddrPort(f.Address())
	e := lease.Endpoint{Namespace: "default", Name: name, Scheme: f.scheme, Host: address.Addr().String(), Port: int(address.Port())}
	if f.asks {
		e.User, e.Password = secret.New(user), secret.New(password)
	}
	return e
}

// newTarget starts a web site, over TLS and with HTTP/2 if secure. It ends with the test.
func newTarget(t *testing.T, secure bool, h http.HandlerFunc) *httptest.Server {
	t.Helper()
	return mocknet.Loopback(t).StartSite(mocknet.SiteConfig{Secure: secure, HTTP2: true}, h)
}

// trusting are the settings of connections that trust the certificate of every target and proxy.
func trusting(*testing.T) *http.Transport {
	return &http.Transport{TLSClientConfig: mocknet.Trust(), ForceAttemptHTTP2: true}
}
