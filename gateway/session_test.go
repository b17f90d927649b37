package gateway_test

import (
	"net"
	"net/http"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/proxyfleet/fleet/gateway"
	"github.com/proxyfleet/fleet/internal/testbed/poll"
	"github.com/proxyfleet/fleet/lease"
	"github.com/proxyfleet/fleet/secret"
)

const (
	describe = "GET http://proxyfleet.invalid/"
	report   = "POST http://proxyfleet.invalid/"
)

func TestSessionHasOneLease(t *testing.T) {
	virtual(t, func(f *fixture) {
		f.working("a", "b")
		f.store.down.Store(true) // so that all ask at once
		time.AfterFunc(time.Second, func() { f.store.down.Store(false) })
		var all sync.WaitGroup
		for _, request := range []string{connect, get, connect, get} {
			all.Go(func() { f.equal(request, f.ask("session=s", request), "200 a") })
		}
		all.Wait()
		tunnel := f.ask("session=s", "CONNECT other.test:80")
		for range 30 {
			advance(4 * time.Minute)
			f.equal("page", tunnel.send(head("", "GET /")).body, "a")
		}
		f.equal("grants", &f.store.grants, "a shop.test")
		tunnel.send(head("", "GET /", "Connection: close")).Close()
		advance(59 * time.Second)
		f.equal("leases after 59s", f.openLeases(), 1)
		advance(time.Second)
		f.equal("leases after 60s", f.openLeases(), 0)
	})
}

func TestSessionKeepsItsSelector(t *testing.T) {
	eachKind(t, func(f *fixture, request string) {
		f.working("a", "b")
		f.equal("first", f.ask("session=s,name=a", request), "200 a")
		f.equal("second", f.ask("session=s,name=b", request), "200 b")
	})
}

func TestBanMovesSession(t *testing.T) {
	for request, want := range map[string]string{
		report + "banned":                    "a banned shop.test",
		report + "rate_limited?target=Books": "a rate_limited books",
	} {
		virtual(t, func(f *fixture) {
			f.proxy("a", f.relayTo(status(403)))
			tunnel, other := f.ask("session=s", connect), f.ask("session=t", connect)
			f.working("b")
			f.equal("report of ok", f.ask("session=s", report+"ok"), 200)
			f.equal(request, f.ask("session=s", request).resp.StatusCode, 200)
			f.equal("reports", &f.store.reports, want)
			f.equal("time until the tunnel closes", took(func() { tunnel.rest() }), "0s")
			f.equal("tunnel of another session", other.send(head("", "GET /")), 403)
			f.equal("next tunnel", f.ask("session=s", "CONNECT images.test:80"), "200 b")
			f.equal("open leases", f.openLeases(), 2)
		})
	}
}

// lateClosing is a listener whose connections close only once a channel has.
type lateClosing struct {
	net.Listener
	released <-chan struct{}
}

type lateConn struct {
	*net.TCPConn
	released <-chan struct{}
}

func (l lateClosing) Accept() (net.Conn, error) {
	c, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	return lateConn{c.(*net.TCPConn), l.released}, nil
}

func (c lateConn) Close() error {
	<-c.released
	return c.TCPConn.Close()
}

// A client sends its next request right after its report. It must see by then that its tunnel has ended, however late the
// goroutine of that tunnel runs.
func TestReportEndsTunnelsBeforeItsAnswer(t *testing.T) {
	released := make(chan struct{})
	defer close(released)
	f := overTCP(t, func(c *gateway.Config) { c.Ports[0].Listener = lateClosing{c.Ports[0].Listener, released} })
	f.working("a")
	tunnel := f.ask("session=s", connect)
	f.equal("page", tunnel.send(head("", "GET /")), 200)
	f.equal("report", f.ask("session=s", report+"banned").resp.StatusCode, 200)
	_ = tunnel.SetReadDeadline(time.Now().Add(poll.Patience))
	f.equal("rest of the tunnel", tunnel.rest(), "")
}

func TestDeadDestinationMovesNoSession(t *testing.T) {
	eachKind(t, func(f *fixture, request string) {
		f.working("a", "b")
		first := f.ask("session=s", request)
		f.equal("status", f.ask("session=s", strings.Replace(request, "shop", "dead", 1)).resp.StatusCode, 502)
		f.equal("lease", f.ask("session=s", request).leaseID(), first.leaseID())
		f.equal("reports", &f.store.reports, "")
	})
}

func TestSessionLeavesBrokenProxy(t *testing.T) {
	for _, broken := range []http.HandlerFunc{status(407), status(502), silent} {
		virtual(t, func(f *fixture) {
			f.proxy("a", broken)
			f.working("b")
			c := f.ask("session=s", connect)
			f.equal("answer", c, "200 b")
			id := c.leaseID()
			f.equal("page", c.send(head("", "GET /")).body, "b")
			f.equal("lease", f.ask("session=s", get).leaseID(), id)
			f.equal("reports", &f.store.reports, "a unreachable shop.test")
		})
	}
}

func TestSessionReplacesLostLease(t *testing.T) {
	virtual(t, func(f *fixture) {
		f.working("a", "b")
		tunnel := f.ask("session=s", connect)
		f.store.Remove("default/a")
		advance(2 * time.Minute)
		f.equal("new tunnel", f.ask("session=s", connect), "200 b")
		f.equal("old tunnel", tunnel.send(head("", "GET /")).body, "a")
	})
}

func TestControlHost(t *testing.T) {
	virtual(t, func(f *fixture) {
		f.working("a")
		f.ask("session=s", "CONNECT dead.test:80")
		state := f.ask("session=s", describe).body
		f.contains(state, `"proxy":"default/a"`)
		f.contains(state, `"lastFailure":"dead.test: `)
		tunnel := f.ask("session=s", "CONNECT proxyfleet.invalid:80")
		f.equal("in a tunnel", tunnel.send("GET / HTTP/1.1\r\nHost: x\r\n\r\n").body, state)

		for _, header := range []string{"Origin: http://shop.test", "Origin: null", "Sec-Fetch-Site: cross-site"} {
			f.equal(header, f.ask("session=s", report+"banned", header), 403)
			f.equal(header, f.ask("session=s", describe, header), 403)
		}
		f.equal("a page in a tunnel", tunnel.send(head("", "POST /banned", "Origin: null")), 403)
		f.equal("report by GET", f.ask("session=s", describe+"banned"), 404)
		f.equal("unknown outcome", f.ask("session=s", report+"other"), 404)
		f.equal("unknown session", f.ask("session=t", report+"banned"), 409)
		f.equal("no session", f.ask("", describe), 400)
		f.equal("TLS", f.ask("session=s", "CONNECT proxyfleet.invalid:443"), 400)
		f.equal("reports", &f.store.reports, "")
		f.equal("requests to proxies", &f.seen, "a CONNECT dead.test:80")
	})
}

func TestPlainSessionLeavesUnhealthyProxy(t *testing.T) {
	const post = "POST http://shop.test/" // is not repeated through another proxy
	for _, broken := range []http.HandlerFunc{status(502), silent} {
		virtual(t, func(f *fixture) {
			f.proxy("b", broken)
			f.ask("session=s", get)
			f.working("a")
			for range 6 {
				f.contains(f.ask("session=s", post).String(), " b")
			}
			f.proxy("b", broken, func(c *lease.Candidate) { c.Healthy = false })
			for range 3 {
				f.ask("session=s", post)
			}
			f.equal("answer", f.ask("session=s", get), "200 a")
			f.equal("reports", &f.store.reports, "")
		})
	}
}

func TestSessionKeepsNewAddressOfRotatingProxy(t *testing.T) {
	virtual(t, func(f *fixture) {
		f.proxy("a", func(w http.ResponseWriter, r *http.Request) { text(r.Header.Get("Proxy-Authorization"))(w, r) },
			func(c *lease.Candidate) { c.Endpoint.Rotating, c.Endpoint.User = true, secret.New("{session}") })
		banned := f.ask("session=s", get).body
		f.ask("session=s", report+"banned")
		next := f.ask("session=s", get).body
		f.equal("the login has changed", next != banned, true)
		advance(2 * time.Minute)
		f.equal("login after a pause", f.ask("session=s", get).body, next)
	})
}

func TestPlainSessionLeavesBrokenProxy(t *testing.T) {
	for _, broken := range []http.HandlerFunc{status(502), status(504), silent} {
		virtual(t, func(f *fixture) {
			f.proxy("a", broken)
			f.working("b", "c")
			for range 2 {
				f.contains(f.ask("session=s", get).String(), " a")
			}
			third := f.ask("session=s", get)
			f.equal("status", third.resp.StatusCode, 200)
			f.equal("lease", f.ask("session=s", get).leaseID(), third.leaseID())
			f.equal("reports", &f.store.reports, "a unreachable shop.test")
			f.equal("open leases", f.openLeases(), 1)
		})
	}
}

func TestPlainSessionOutlastsDeadDestination(t *testing.T) {
	virtual(t, func(f *fixture) {
		f.working("a", "b")
		for range 7 {
			f.equal("status", f.ask("session=s", "GET http://dead.test/").resp.StatusCode, 502)
		}
		f.equal("answer", f.ask("session=s", get), "200 a")
		f.equal("reports", &f.store.reports, "")
	})
}

func TestForbiddenPageMovesNoSession(t *testing.T) {
	virtual(t, func(f *fixture) {
		f.proxy("a", f.relayTo(private), oneLease)
		f.behind(private, "b", "c")
		f.equal("private page", f.ask("session=s", get+"private").resp.StatusCode, 403)
		f.equal("next page", f.ask("session=s", get), "200 a")
		f.ask("session=s", get+"private/2")
		advance(2 * time.Minute)
		f.equal("after a pause", f.ask("session=s", get), "200 a")
	})
}

func TestConnectionsOfASessionMoveTogether(t *testing.T) {
	virtual(t, func(f *fixture) {
		f.proxy("a", silent)
		f.working("b", "c", "d")
		var all sync.WaitGroup
		for range 6 {
			all.Go(func() {
				c := f.ask("session=s", connect)
				defer c.Close()
				f.equal("page", c.send(head("", "GET /", "Connection: close")).body, "b")
			})
		}
		all.Wait()
		advance(20 * time.Minute)
		f.equal("after a pause", f.ask("session=s", get), "200 b")
	})
}

// Some proxies confirm a tunnel before they have connected.
func TestDeadTunnelsMoveNoSession(t *testing.T) {
	for _, own := range []http.HandlerFunc{status(502), raw("HTTP/1.1 200 OK\r\n\r\n")} {
		virtual(t, func(f *fixture) {
			f.proxy("a", func(w http.ResponseWriter, r *http.Request) {
				if r.Method == http.MethodConnect {
					own(w, r)
				}
			})
			f.proxy("b", raw("HTTP/1.1 200 OK\r\n\r\n"))
			for range 7 {
				f.fetch("session=s", "CONNECT dead.test:80")
			}
			f.equal("answer", f.ask("session=s", get), "200 a")
		})
	}
}

func TestMovedSessionKeepsItsTarget(t *testing.T) {
	virtual(t, func(f *fixture) {
		f.proxy("a", func(w http.ResponseWriter, r *http.Request) {
			if r.Method == http.MethodConnect {
				w.WriteHeader(http.StatusForbidden)
			}
		})
		f.working("b")
		f.ask("session=s", get)
		f.fetch("session=s", "CONNECT images.test:80")
		f.ask("session=s", report+"banned")
		f.equal("reports", &f.store.reports, "a unreachable images.test, b banned shop.test")
	})
}

func TestPlainSessionLeavesProxyThatRefusesItsLogin(t *testing.T) {
	virtual(t, func(f *fixture) {
		f.proxy("a", status(407))
		f.working("b")
		f.equal("answer", f.ask("session=s", get), "200 b")
	})
}
