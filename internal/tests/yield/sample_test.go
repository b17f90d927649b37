package yield

import (
	"slices"
	"testing"

	"github.com/proxyfleet/fleet/internal/testbed/testenv"
)

// TestSample runs one crawl of each kind: chance, bad URLs, an outage, a limit, a quota, a site that bans, one that blocks, and a
// long crawl. The other tests take minutes.
func TestSample(t *testing.T) {
	testenv.Simulation(t)
	economize(t)
	for _, name := range []string{"job-mix", "section403", "down503", "limit", "flexible", "fail2ban-p3-w3", "evasive", "long-small"} {
		t.Run(name, crawlNamed(t, name).run)
	}
}

func TestSeedRepeats(t *testing.T) {
	testenv.Simulation(t)
	economize(t)
	n := crawlNamed(t, "limit")
	first := compare(t, n.name, n.crawl)
	if again := compare(t, n.name, n.crawl); again != first {
		t.Errorf("got %v, and then %v", first, again)
	}
}

func crawlNamed(t *testing.T, name string) named {
	all := slices.Concat(messyCrawls(), fail2banFleets(), limiters(), recoveries())
	i := slices.IndexFunc(all, func(n named) bool { return n.name == name })
	if i < 0 {
		t.Fatalf("no crawl has the name %s", name)
	}
	return all[i]
}
