package gateway_test

import (
	"bufio"
	"crypto/tls"
	"io"
	"log/slog"
	"net/http"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/proxyfleet/fleet/gateway"
	"github.com/proxyfleet/fleet/internal/testbed/recording"
	"github.com/proxyfleet/fleet/internal/testbed/testenv"
	"github.com/proxyfleet/fleet/lease"
)

// limit allows shop.test one request a second.
func (f *fixture) limit() {
	testenv.Check(f, f.store.SetTargets([]lease.Rule{{Name: "shop.test", Rate: 1}}))
}

// secured opens a tunnel with TLS to the site.
func (f *fixture) secured(user string, version uint16, protocols ...string) *conn {
	c := tls.Client(f.ask(user, "CONNECT shop.test:443"), &tls.Config{InsecureSkipVerify: true, MaxVersion: version, NextProtos: protocols})
	testenv.Check(f, c.HandshakeContext(f.Context())) // a second goroutine would wait for its mutex, which stops the virtual time
	return &conn{Conn: c, in: bufio.NewReader(c)}
}

// pages returns how long some requests take in a tunnel.
func (c *conn) pages(n int) time.Duration {
	return took(func() {
		for range n {
			c.send(head("", "GET /"))
		}
	})
}

func TestRuleHoldsInsideTunnels(t *testing.T) {
	for _, user := range []string{"wait=5s", "session=s"} {
		virtual(t, func(f *fixture) {
			f.siteTLS, _, _ = certificate(f.T)
			f.working("a")
			f.limit()
			f.equal("nine pages", took(func() {
				f.equal("TLS 1.2", f.secured(user, tls.VersionTLS12).pages(3), "2s")
				f.equal("TLS 1.3", f.secured(user, tls.VersionTLS13, "http/1.1").pages(3), "2s")
				f.equal("no TLS", f.ask(user, connect).pages(3), "2s")
			}), "8s")
		})
	}
}

// The queue is longer than one call of the store may wait.
func TestHeldRequestsKeepTheirPlace(t *testing.T) {
	const tunnels, turn = 8, 7 * time.Second
	virtual(t, func(f *fixture) {
		f.working("a", "b")
		var conns []*conn
		for range tunnels {
			conns = append(conns, f.ask("", connect))
			conns[len(conns)-1].pages(1)
		}
		testenv.Check(f, f.store.SetTargets([]lease.Rule{{Name: "shop.test", Rate: 1 / turn.Seconds()}}))
		advance(10 * time.Second)
		var clients sync.WaitGroup
		for _, c := range conns {
			clients.Go(func() {
				for range 10 {
					if waited := c.pages(1); waited > tunnels*turn {
						f.Errorf("a request has waited for %v, and one round takes %v", waited, tunnels*turn)
					}
				}
			})
		}
		clients.Wait()
	})
}

func TestPacedTunnelFollowsTheStore(t *testing.T) {
	virtual(t, func(f *fixture) {
		f.working("a")
		c := f.ask("", connect)
		id := c.leaseID()
		f.equal("without a rule", c.pages(3), "0s")
		f.equal("calls of the store", &f.store.Admits, "")
		f.limit()
		advance(10 * time.Second)
		f.equal("with a new rule", c.pages(3), "2s")
		f.store.Down.Store(true)
		time.AfterFunc(4500*time.Millisecond, func() { f.store.Down.Store(false) })
		f.equal("during a restart", c.pages(1), "5s")
		f.store.Report(f.Context(), id, lease.Report{Outcome: lease.Banned})
		io.WriteString(c, head("", "GET /"))
		f.equal("after a ban", c.rest(), "")
	})
}

func TestHeldRequestDelaysNoShutdown(t *testing.T) {
	virtual(t, func(f *fixture) {
		f.working("a")
		f.limit()
		c := f.ask("", connect)
		c.pages(1)
		io.WriteString(c, head("", "GET /"))
		f.equal("shutdown", took(f.stop), "0s")
	})
}

func TestHeldRequestEndsWithItsSite(t *testing.T) {
	virtual(t, func(f *fixture) {
		f.proxy("a", f.relayTo(func(w http.ResponseWriter, _ *http.Request) {
			c, _, _ := http.NewResponseController(w).Hijack()
			io.WriteString(c, "HTTP/1.1 204 No Content\r\n\r\n")
			time.AfterFunc(300*time.Millisecond, func() { c.Close() }) // its limit for idle connections
		}))
		f.limit()
		c := f.ask("", connect)
		c.pages(1)
		io.WriteString(c, head("", "GET /"))
		advance(500 * time.Millisecond)
		f.equal("open leases", f.openLeases(), 0)
		f.equal("the wait of the next tunnel", took(func() { f.ask("wait=5s", connect) }), "500ms")
	})
}

func TestHTTP2IsNotPaced(t *testing.T) {
	var log recording.Events
	virtual(t, func(f *fixture) {
		f.siteTLS, _, _ = certificate(f.T)
		f.working("a")
		f.limit()
		for range 2 {
			f.equal("pages", f.secured("", tls.VersionTLS13, "h2", "http/1.1").pages(3), "0s")
		}
		f.equal("warnings", strings.Count(log.String(), "are not paced"), 1)
	}, func(c *gateway.Config) { c.Logger = slog.New(slog.NewTextHandler(&log, nil)) })
}

func TestSessionIsPacedForEachTarget(t *testing.T) {
	virtual(t, func(f *fixture) {
		f.working("a", "b")
		f.limit()
		id := f.ask("session=s", "GET http://news.test/").leaseID()
		f.equal("time", took(func() {
			for range 3 {
				f.equal("page", f.ask("session=s", get), "200 a")
				f.ask("session=s", "GET http://cdn.test/")
			}
		}), "2s")
		f.equal("calls for a target without a rule", strings.Count(f.store.Admits.String(), "cdn.test"), 3) // each request asks whether the session has moved
		f.equal("without a wait", f.ask("session=s,wait=0s", get), 503)
		f.store.Report(f.Context(), id, lease.Report{Outcome: lease.Banned, Target: "shop.test"})
		f.equal("after a ban that another client has reported", f.ask("session=s", get), "200 b")
	})
}

func TestCooldownsAfterRateLimits(t *testing.T) {
	for want, limited := range map[string]func(*fixture){
		"2s":    func(f *fixture) { f.ask("session=s", report+"rate_limited") },
		"10m0s": func(f *fixture) { f.ask("session=s", report+"banned") },
		"30s":   func(f *fixture) { f.ask("session=s", report+"rate_limited", "Retry-After: 30") },
	} {
		virtual(t, func(f *fixture) {
			f.proxy("a", f.relayTo(status(http.StatusTooManyRequests)))
			f.ask("session=s", connect)
			f.equal("a wrong header", f.ask("session=s", report+"rate_limited", "Retry-After: soon"), 400)
			limited(f)
			f.ask("session=t,wait=0s,target=other.test", get) // one refusal starts none
			cooldowns := f.store.ListCooldowns(lease.CooldownFilter{})
			if len(cooldowns) != 1 {
				f.Fatalf("the cooldowns are %v, want one of %s", cooldowns, want)
			}
			f.equal("cooldown", time.Until(cooldowns[0].Until), want)
		})
	}
}

// fixPace makes each refusal of shop.test count at once.
func (f *fixture) fixPace() {
	testenv.Check(f, f.store.SetTargets([]lease.Rule{{Name: "shop.test", Pace: lease.PaceFixed}}))
}
