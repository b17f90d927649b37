package gateway_test

import (
	"fmt"
	"io"
	"testing"
	"time"

	"github.com/proxyfleet/fleet/lease"
)

// narrow adds working proxies with room for one lease each.
func (f *fixture) narrow(names ...string) {
	for _, name := range names {
		f.proxy(name, f.relayTo(text(name)), oneLease)
	}
}

func TestIdleSessionsMakeRoom(t *testing.T) {
	virtual(t, func(f *fixture) {
		f.narrow("a", "b", "c")
		tunnel := f.ask("", connect).send(head("", "GET /"))
		advance(time.Minute)
		var proxies [20]string
		f.equal("time", took(func() {
			for i := range proxies {
				proxies[i], _ = f.fetch(fmt.Sprint("session=", i), get)
			}
			for _, i := range []int{3, 3, 8, 6, 1, 7} {
				got, _ := f.fetch(fmt.Sprint("session=", i), get)
				f.equal("proxy of a session that returns", got, proxies[i])
			}
		}).Round(100*time.Millisecond), "0s")
		f.equal("the idle tunnel", tunnel.send(head("", "GET /")).body, "a")
	})
}

func TestIdleTunnelsMakeRoom(t *testing.T) {
	for _, user := range []string{"", "session=s"} {
		eachKind(t, func(f *fixture, request string) {
			f.narrow("a", "b")
			older := f.ask(user, connect).send(head("", "GET /"))
			advance(3 * time.Second)
			newer := f.ask("", connect).send(head("", "GET /"))
			f.equal("wait", took(func() { f.equal("answer", f.ask("", request), "200 a") }).Round(time.Second), "7s")
			f.equal("time until the older tunnel closes", took(func() { older.rest() }), "0s")
			advance(time.Minute)
			f.equal("the newer tunnel", newer.send(head("", "GET /")).body, "b")
		})
	}
}

func TestTunnelsThatMakeNoRoom(t *testing.T) {
	virtual(t, func(f *fixture) {
		f.proxy("a", f.relayTo(silent), oneLease)
		f.narrow("b", "c")
		io.WriteString(f.ask("name=a", connect), head("", "GET /"))
		io.WriteString(f.ask("name=b", connect), head("", "GET /"))
		other := f.ask("name=c", connect).send(head("", "GET /"))
		f.equal("beside a client that waits for its answer", f.ask("name=a", connect), 503)
		f.equal("beside a client that reads slowly", f.ask("name=b", connect), 503)
		f.equal("an idle tunnel on a proxy that was not selected", other.send(head("", "GET /")).body, "c")
	})
}

func TestIdleTrialMakesRoom(t *testing.T) {
	virtual(t, func(f *fixture) {
		f.working("a")
		f.store.Report(t.Context(), f.ask("", get).leaseID(), lease.Report{Outcome: lease.Banned})
		advance(10 * time.Minute)
		f.ask("", connect).send(head("", "GET /"))
		f.equal("wait", took(func() { f.equal("answer", f.ask("", connect), "200 a") }).Round(time.Second), "10s")
	})
}

func TestUselessRoomIsBounded(t *testing.T) {
	virtual(t, func(f *fixture) {
		f.working("a")
		f.store.Report(t.Context(), f.ask("", get).leaseID(), lease.Report{Outcome: lease.Banned})
		for range 30 {
			f.ask("target=other", connect)
		}
		f.proxy("b", nil, func(c *lease.Candidate) { c.MaxLeases = 0 })
		f.equal("answer", f.ask("", connect), 503)
		f.equal("tunnels that remain", f.openLeases(), 22)
	})
}
