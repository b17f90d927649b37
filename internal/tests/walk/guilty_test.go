package walk

import (
	"testing"

	"github.com/proxyfleet/fleet/internal/testbed/testenv"
	"github.com/proxyfleet/fleet/provider"
	"github.com/proxyfleet/fleet/reconcile"
)

// guilty are the state machines and backends in which a walk must find flaws. They prove that its checks work.
var guilty = map[string]setting{
	"by the letter, fresh reads, type edits":  base(func(s *setting) { s.stale, s.edits, s.machine = 0, "type", byLetter }),
	"by the letter, fresh reads, place edits": base(func(s *setting) { s.stale, s.edits, s.machine = 0, "place", byLetter }),
	"by the letter, stale reads, type edits":  base(func(s *setting) { s.edits, s.machine = "type", byLetter }),
	"status writes without a version":         base(func(s *setting) { s.machine = unversioned }),
	// A create that takes effect after Settle. Only garbage collection can repair that.
	"delays without a bound": base(func(s *setting) { s.nature, s.leaders, s.late = rough, 2, 80 }),
}

func unversioned(h *history, c *cache, providers map[string]provider.Provider) pass {
	c.force = true
	return real(h, c, providers)
}

// enough histories to find any flaw that this package names, several times over.
const enough = 3000

func TestGuilty(t *testing.T) {
	testenv.Simulation(t)
	hasher := reconcile.NewHasher(fleetID)
	for name, s := range guilty {
		t.Run(name, func(t *testing.T) {
			for seed := range uint64(enough) {
				if one := run(t, seed, s, hasher, nil); one.flaws() > 0 {
					t.Logf("seed %d: %v", seed, one)
					return
				}
			}
			t.Errorf("%d histories without a flaw", enough)
		})
	}
}
