package gateway_test

import (
	"testing"
	"time"

	"github.com/proxyfleet/fleet/lease"
)

func TestBusySessionLeavesDrainingProxy(t *testing.T) {
	virtual(t, func(f *fixture) {
		var first lease.Candidate
		f.proxy("a", f.relayTo(text("a")), func(c *lease.Candidate) { first = *c })
		old := f.ask("session=s", "CONNECT shop.test:80")
		f.working("b")
		first.Draining = true
		f.store.Set(first)
		advance(10 * time.Second)

		f.ask("session=s", "CONNECT shop.test:80")
		advance(30 * time.Second)
		f.equal("open leases", f.openLeases(), 2)
		f.equal("leases of the draining proxy", f.store.Active(first.Key), 1)
		f.equal("page through the old tunnel", old.send("GET / HTTP/1.1\r\nHost: shop.test\r\nConnection: close\r\n\r\n").body, "a")
		old.Close()
		advance(time.Second)
		f.equal("its leases after its last tunnel", f.store.Active(first.Key), 0)
	})
}
