package health_test

import (
	"io"
	"net/http"
	"net/url"
	"strconv"
	"testing"

	"github.com/proxyfleet/fleet/health"
	"github.com/proxyfleet/fleet/internal/testbed/poll"
	"github.com/proxyfleet/fleet/internal/testbed/realproxy"
)

// These tests probe through the proxy servers that Debian packages: squid, tinyproxy and dante-server.

const (
	realUser     = realproxy.User
	realPassword = realproxy.SquidPassword
)

func loopback(port int) string { return "127.0.0.1:" + strconv.Itoa(port) }

// probing is a case of a test against a real server.
type probing struct {
	name   string
	target health.Target
	party  health.Party
}

func (c probing) run(t *testing.T) {
	t.Helper()
	t.Run(c.name, func(t *testing.T) {
		if r := (health.HTTPProber{}).Probe(t.Context(), c.target); r.Party != c.party || r.OK != (c.party == "") {
			t.Errorf("got %+v, want party %q", r, c.party)
		}
	})
}

// logins are the cases of a server that demands credentials.
func logins(t *testing.T, scheme, address, user, password string) (cases []probing) {
	t.Helper()
	for kind, o := range map[string]*origin{"http": newOrigin(t, false), "https": newOrigin(t, true)} {
		one := through(t, scheme, address, o.URL)
		cases = append(cases,
			probing{kind + " target", withLogin(one, user, password), ""},
			probing{kind + " target, wrong password", withLogin(one, user, "wrong"), health.PartyProxyAuth},
			probing{kind + " target, wrong user", withLogin(one, "unknown", password), health.PartyProxyAuth},
			probing{kind + " target, no credentials", one, health.PartyProxyAuth})
	}
	return cases
}

func TestSquid(t *testing.T) {
	address := loopback(realproxy.Squid(t, realproxy.SquidConfig{Name: "health", Login: true}))
	login := func(t health.Target) health.Target { return withLogin(t, realUser, realPassword) }
	for _, c := range append(logins(t, "http", address, realUser, realPassword),
		probing{"forbidden target", login(through(t, "http", address, "https://forbidden.test")), health.PartyProxyRefusal},
		probing{"forbidden target in clear", login(through(t, "http", address, "http://forbidden.test")), health.PartyStatus},
		probing{"dead target", login(through(t, "http", address, "https://127.0.0.1:1")), health.PartyProxyRefusal},
		probing{"not TLS", login(through(t, "https", address, "https://a.test")), health.PartyProxyTLS},
	) {
		c.run(t)
	}
	t.Run("no answer from its cache", func(t *testing.T) {
		o := newOrigin(t, false)
		proxyURL := &url.URL{Scheme: "http", Host: address, User: url.UserPassword(realUser, realPassword)}
		client := &http.Client{Transport: &http.Transport{Proxy: http.ProxyURL(proxyURL), DisableKeepAlives: true}, Timeout: poll.Patience}
		for range 2 {
			response, err := client.Get(o.URL + "/page")
			if err != nil {
				t.Fatal(err)
			}
			_, _ = io.Copy(io.Discard, response.Body)
			_ = response.Body.Close()
		}
		if got := len(o.seen()); got != 1 {
			t.Fatalf("the target saw %d ordinary requests, so the cache does not work as the test needs it", got)
		}
		one := login(through(t, "http", address, o.URL+"/page"))
		one.ExpectedStatus = []int{http.StatusOK}
		if r := (health.HTTPProber{}).Probe(t.Context(), one); !r.OK {
			t.Error(r)
		}
		if got := len(o.seen()); got != 2 {
			t.Errorf("the target saw %d requests, want 2: the probe was answered from the cache", got)
		}
	})
}

func TestTinyproxy(t *testing.T) {
	address := loopback(realproxy.Tinyproxy(t))
	for _, c := range append(logins(t, "http", address, realUser, realproxy.TinyproxyPassword),
		probing{"dead target", withLogin(through(t, "http", address, "https://127.0.0.1:1"), realUser, realproxy.TinyproxyPassword), health.PartyProxyRefusal},
	) {
		c.run(t)
	}
	t.Run("behind TLS", func(t *testing.T) {
		for _, c := range logins(t, "https", terminator(t, address), realUser, realproxy.TinyproxyPassword) {
			c.run(t)
		}
	})
}

func TestDante(t *testing.T) {
	address := loopback(realproxy.Dante(t))
	plain, secure := newOrigin(t, false), newOrigin(t, true)
	for _, c := range []probing{
		{"http target", through(t, "socks5", address, plain.URL), ""},
		{"https target", through(t, "socks5", address, secure.URL), ""},
		{"needless credentials", withLogin(through(t, "socks5", address, secure.URL), realUser, realPassword), ""},
		{"forbidden target", through(t, "socks5", address, "https://192.0.2.1"), health.PartyProxyRefusal},
		{"dead target", through(t, "socks5", address, "https://127.0.0.1:1"), health.PartyProxyRefusal},
		{"not HTTP", through(t, "http", address, secure.URL), health.PartyProxyProtocol},
	} {
		c.run(t)
	}
}
