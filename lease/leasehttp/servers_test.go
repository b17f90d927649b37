package leasehttp_test

import (
	"errors"
	"testing"

	"github.com/proxyfleet/fleet/internal/testbed/realproxy"
	"github.com/proxyfleet/fleet/lease"
	"github.com/proxyfleet/fleet/lease/leasehttp"
	"github.com/proxyfleet/fleet/secret"
)

// These tests send requests through the proxy servers that Debian packages: squid, tinyproxy and dante-server.

func squid(t *testing.T) lease.Endpoint {
	t.Helper()
	return lease.Endpoint{Name: "real", Scheme: "http", Host: "127.0.0.1", Port: realproxy.Squid(t, realproxy.SquidConfig{Name: "leasehttp"})}
}

func tinyproxy(t *testing.T) lease.Endpoint {
	t.Helper()
	return lease.Endpoint{
		Name: "real", Scheme: "http", Host: "127.0.0.1", Port: realproxy.Tinyproxy(t),
		User: secret.New(realproxy.User), Password: secret.New(realproxy.TinyproxyPassword),
	}
}

func dante(t *testing.T) lease.Endpoint {
	t.Helper()
	return lease.Endpoint{Name: "real", Scheme: "socks5", Host: "127.0.0.1", Port: realproxy.Dante(t)}
}

// TestRealProxies checks that real servers work, and that their refusals are understood.
func TestRealProxies(t *testing.T) {
	plain, secure := newTarget(t, false, site).URL, newTarget(t, true, site).URL
	type party = leasehttp.Party
	for name, test := range map[string]struct {
		start func(*testing.T) lease.Endpoint
		login bool
		fails map[string]party // by URL
	}{
		"squid": {squid, false, map[string]party{
			"http://forbidden.test/": leasehttp.Proxy, "https://forbidden.test/": leasehttp.Proxy,
			"http://127.0.0.1:1/": leasehttp.Target, "https://127.0.0.1:1/": leasehttp.Target,
		}},
		"tinyproxy": {tinyproxy, true, map[string]party{"http://127.0.0.1:1/": leasehttp.Target, "https://127.0.0.1:1/": leasehttp.Target}},
		"dante":     {dante, false, map[string]party{"https://127.0.0.1:1/": leasehttp.Proxy}},
	} {
		t.Run(name, func(t *testing.T) {
			e := test.start(t)
			store := newStore(t, map[string]lease.Endpoint{"real": e})
			rt := newTransport(t, leasehttp.Config{Store: store})
			for _, url := range []string{plain, secure} {
				if resp, _, err := get(t, rt, url); err != nil || leasehttp.Served(resp) != "real" {
					t.Errorf("%s: %v", url, err)
				}
			}
			for url, by := range test.fails {
				_, _, err := get(t, rt, url)
				if failure, ok := errors.AsType[*leasehttp.Error](err); !ok || failure.By != by {
					t.Errorf("%s: %v, want a failure of %s", url, err, by)
				}
			}
			if test.login {
				e.Password = secret.New("wrong")
				store.set("real", e)
				for _, url := range []string{plain, secure} {
					_, _, err := get(t, rt, url)
					failure, ok := errors.AsType[*leasehttp.Error](err)
					if !ok || failure.By != leasehttp.Proxy || failure.Status < 400 {
						t.Errorf("%s with a wrong password: %v", url, err)
					}
				}
			}
			store.empty(t)
		})
	}
}
