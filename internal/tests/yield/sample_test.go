package yield

import (
	"fmt"
	"testing"
	"testing/synctest"

	"github.com/google/go-cmp/cmp"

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

// At these sites, several waiting requests get their leases at the same instant.
func TestSeedRepeats(t *testing.T) {
	testenv.Simulation(t)
	economize(t)
	for _, seed := range []int{4, 27, 49, 62} {
		if diff := cmp.Diff(requestsOf(t, seed), requestsOf(t, seed)); diff != "" {
			t.Errorf("the requests at site %d differ between two runs:\n%s", seed, diff)
		}
	}
}

// requestsOf crawls a drawn site, and returns the requests in the order of their arrival.
func requestsOf(t *testing.T, seed int) (requests []string) {
	note := func(r *request) *answer {
		requests = append(requests, fmt.Sprint(r.at, " p", r.from, " ", r.path))
		return nil
	}
	c := draw(seed).withDefaults()
	c.answers = firstOf(note, c.answers)
	synctest.Test(t, func(t *testing.T) { withFleet(t, newSite(c, nil)) })
	return requests
}
