package gateway_test

import (
	"testing"
	"time"

	"github.com/proxyfleet/fleet/gateway"
	"github.com/proxyfleet/fleet/lease"
)

// another returns a further gateway over the same store and proxies.
func (f *fixture) another() *fixture {
	return start(&fixture{T: f.T, pipes: true, network: f.network}, []func(*gateway.Config){func(c *gateway.Config) { c.Store = f.store }})
}

func TestSessionFollowsABanThroughAnotherGateway(t *testing.T) {
	eachKind(t, func(f *fixture, request string) {
		f.working("a", "b", "c")
		other := f.another()
		f.equal("first gateway", f.ask("session=s", request), "200 a")
		f.equal("second gateway", other.ask("session=s", request), "200 a")
		f.ask("session=s", report+"banned")
		f.equal("second gateway after the ban", other.ask("session=s", request), "200 b")
		f.equal("first gateway after the ban", f.ask("session=s", request), "200 b")
	})
}

// moveSession does what another gateway does when the session's proxy a fails for it, and keeps the lease.
func (f *fixture) moveSession() {
	grant := must(f.store.Acquire(f.Context(), lease.Request{Session: "s", Exclude: []string{"default/a"}}))
	id := grant.Leases[0].ID
	f.equal("report", f.store.Report(f.Context(), id, lease.Report{Outcome: lease.OK}), nil)
	f.Cleanup(func() { f.store.Release(f.Context(), id) })
}

func TestSessionFollowsAMove(t *testing.T) {
	eachKind(t, func(f *fixture, request string) {
		f.working("a", "b")
		f.equal("before", f.ask("session=s", request), "200 a")
		f.moveSession()
		f.equal("after", f.ask("session=s", request), "200 b")
	})
}

func TestSessionDoesNotFollowToAFullProxy(t *testing.T) {
	eachKind(t, func(f *fixture, request string) {
		f.working("a")
		f.proxy("b", f.relayTo(text("b")), oneLease)
		f.equal("before", f.ask("session=s", request), "200 a")
		f.moveSession()
		f.equal("wait", took(func() { f.equal("after", f.ask("session=s", request), "200 a") }), "0s")
	})
}

func TestTunnelOfAMovedSessionCarriesNoFurtherRequest(t *testing.T) {
	virtual(t, func(f *fixture) {
		f.working("a", "b")
		tunnel := f.ask("session=s", connect)
		f.equal("page", tunnel.send(head("", "GET /")), 200)
		f.moveSession()
		advance(time.Second)
		must(tunnel.Write([]byte(head("", "GET /"))))
		f.equal("answer", tunnel.rest(), "")
	})
}

func TestDefaultUserIsMergedWithTheClients(t *testing.T) {
	virtual(t, func(f *fixture) {
		f.working("a", "b", "c")
		for user, want := range map[string]string{"": "b", "session=me": "b", "name=c": "c"} {
			f.equal("proxy of "+user, f.ask(user, get).body, want)
		}
		f.equal("lease of a session", f.ask("session=me", get).leaseID(), f.ask("session=me", get).leaseID())
	}, func(c *gateway.Config) { c.Ports[0].DefaultUser = "name=b" })
}
