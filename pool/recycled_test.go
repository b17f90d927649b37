package pool_test

import (
	"testing"
	"time"

	"github.com/proxyfleet/fleet/lease"
	"github.com/proxyfleet/fleet/pool"
)

// The cloud always assigns the address that was released last, and the site bans three of the first four, one after another.
func TestRecycledAddressIsNoNewBan(t *testing.T) {
	for name, c := range map[string]struct {
		maxInstances    int32
		created, banned int
		limit           string
	}{
		"room to hold the banned addresses": {8, 4 + 1 + 2 + 3, 0, "WithinLimits"},
		"only the budget ends the attempts": {5, 12, 2, "CreatesPerHour"},
	} {
		t.Run(name, func(t *testing.T) {
			spec := fixed(4, c.maxInstances)
			spec.CreatesPerHour = 12
			spec.ReplaceOnBan = &pool.ReplaceOnBan{Targets: []string{site}, After: 1}
			run(t, spec, func(w *world) {
				w.equal("SetTargets", w.leases.SetTargets([]lease.Rule{{Name: site, Cooldown: time.Hour}}), nil)
				for _, l := range must(w.leases.Acquire(w.Context(), lease.Request{Target: site, Count: 3, TTL: time.Hour})).Leases {
					w.equal("Report", w.leases.Report(w.Context(), l.ID, lease.Report{Outcome: lease.Banned}), nil)
					w.equal("Release", w.leases.Release(w.Context(), l.ID), nil)
					w.wait(4 * time.Minute)
				}
				w.has(4, c.created, c.created-4)
				w.equal("banned members", w.pool().Status.Sizing.Banned, c.banned)
				w.equal("limit", w.limit(), c.limit)
			}, func(w *world) { w.recycles = true })
		})
	}
}
