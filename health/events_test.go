package health_test

import (
	"slices"
	"strconv"
	"testing"
	"testing/synctest"

	"github.com/proxyfleet/fleet/health"
)

func TestSlowReceiverLosesNoEvent(t *testing.T) {
	const n = 3000
	synctest.Test(t, func(t *testing.T) {
		f := newFake(t)
		e := run(t, health.Config{Prober: f})
		for i := range n {
			set(t, e, target(strconv.Itoa(i)))
		}
		tick()
		set(t, e, target(key), target("removed"))
		tick()
		f.answer(bad(health.PartyDial))
		e.Hurry(key)
		e.Remove("removed")
		tick()
		got := drain(e)
		if distinct := len(slices.Compact(slices.Sorted(slices.Values(got)))); len(got) != n+1 || distinct != n+1 {
			t.Errorf("%d events for %d targets, want one for each of %d", len(got), distinct, n+1)
		}
		if i := slices.Index(got, key); i < 0 || i > 100 {
			t.Errorf("the event of the proxy that failed is number %d, want it ahead of the backlog", i)
		}
	})
}
