package route_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/proxyfleet/fleet/internal/request/route"
	"github.com/proxyfleet/fleet/lease"
)

func TestIdleSessionsMakeRoom(t *testing.T) {
	asGateway(t, func(f *rig) {
		f.narrow("a", "b", "c")
		tunnel := f.used(shop(""))
		advance(time.Minute)
		var answers [20]string
		f.equal("time", took(func() {
			for i := range answers {
				answers[i] = f.get(shop(fmt.Sprint(i)))
			}
			for _, i := range []int{3, 3, 8, 6, 1, 7} {
				f.equal("a session that returns", f.get(shop(fmt.Sprint(i))), answers[i])
			}
		}), "0s")
		f.equal("the idle tunnel", tunnel.get(), "200 a")
	})
}

func TestIdleTunnelsMakeRoom(t *testing.T) {
	for _, session := range []string{"", "s"} {
		eachKind(t, func(f *rig, fetch func(route.Request) string) {
			f.narrow("a", "b")
			older := f.used(shop(session))
			advance(3 * time.Second)
			newer := f.used(shop(""))
			f.equal("wait", took(func() { f.equal("answer", fetch(shop("")), "200 a") }), "7s")
			f.equal("the older tunnel", older.get(), "closed")
			advance(time.Minute)
			f.equal("the newer tunnel", newer.get(), "200 b")
		})
	}
}

func TestTunnelsThatMakeNoRoom(t *testing.T) {
	asGateway(t, func(f *rig) {
		f.site("a", silent, oneLease)
		f.narrow("b", "c")
		f.tunnel(via("a", shop(""))).ask()
		f.tunnel(via("b", shop(""))).ask()
		other := f.used(via("c", shop("")))
		f.equal("beside a client that waits for its answer", f.get(via("a", shop(""))), route.Fleet)
		f.equal("beside a client that reads slowly", f.get(via("b", shop(""))), route.Fleet)
		f.equal("an idle tunnel on a proxy that was not selected", other.get(), "200 c")
	})
}

func TestIdleTrialMakesRoom(t *testing.T) {
	asGateway(t, func(f *rig) {
		f.working("a")
		f.reportOn("a", lease.Report{Outcome: lease.Banned})
		advance(10 * time.Minute)
		f.used(shop(""))
		f.equal("wait", took(func() { f.equal("answer", f.get(shop("")), "200 a") }), "10s")
	})
}

func TestUselessRoomIsBounded(t *testing.T) {
	asGateway(t, func(f *rig) {
		f.working("a")
		f.reportOn("a", lease.Report{Outcome: lease.Banned})
		for range 30 {
			f.tunnel(to("other.test", ""))
		}
		f.proxy("b", nil, func(c *lease.Candidate) { c.MaxLeases = 0 })
		f.equal("answer", f.get(shop("")), route.Fleet)
		f.equal("tunnels that remain", f.openLeases(), 22)
	})
}
