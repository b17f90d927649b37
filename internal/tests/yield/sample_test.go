package yield

import (
	"slices"
	"testing"

	"github.com/proxyfleet/fleet/internal/testbed/testenv"
)

// TestSample runs a short crawl of each kind. The other tests take minutes.
func TestSample(t *testing.T) {
	testenv.Simulation(t)
	economize(t)
	all := slices.Concat(messyCrawls(), usualSites(), limiters())
	for _, name := range []string{"rand429-2-few", "section403", "tail-runs", "down503", "limit", "geo403", "job-mix", "nginx429", "login", "flexible"} {
		i := slices.IndexFunc(all, func(n named) bool { return n.name == name })
		if i < 0 {
			t.Fatalf("no crawl has the name %s", name)
		}
		t.Run(name, all[i].run)
	}
}
