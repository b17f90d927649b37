package yield

import (
	"net/http"
	"testing"

	"github.com/proxyfleet/fleet/internal/testbed/testenv"
)

// checkCell checks the mean of some seeds of a cell of TestBanGrid.
func checkCell(t *testing.T, cell banCell, seeds int) {
	t.Helper()
	c := cell.crawl(600)
	if r := c.mean(t, seeds); 100*r.pages < 70*c.ideal() || r.lost > 8 {
		t.Errorf("%v: %d %% of the ideal and %d lost pages in a run, want at least 70 %% and at most 8", cell, 100*r.pages/c.ideal(), r.lost)
	}
}

// Proven addresses are refused as at a shared limit, and most scouts are banned too.
func TestBansOneByOneInALongList(t *testing.T) {
	testenv.LongSimulation(t)
	economize(t)
	for _, how := range []string{"403", "429", "503"} {
		checkCell(t, banCell{200, 4, 90, "count", how, "ever"}, 3)
	}
}

// Each address is banned after its own number of pages, so the slower the crawl is, the longer the bans go on.
func TestSlowdownDoesNotProlongBans(t *testing.T) {
	testenv.LongSimulation(t)
	economize(t)
	checkCell(t, banCell{20, 4, 90, "count", "429", "ever"}, 12)
}

// The site bans the next 40 addresses of the rotation, which are all that the tests of a hold would reach in ten minutes.
func TestWaveInALongListIsNoOutage(t *testing.T) {
	testenv.LongSimulation(t)
	economize(t)
	banned := func(r *request) bool {
		all := stateOf[map[int]bool](r.site, "banned")
		if *all == nil {
			*all = map[int]bool{}
		}
		if r.at >= seconds(banAt) && len(*all) < 40 {
			(*all)[r.from] = true
		}
		return (*all)[r.from]
	}
	for _, status := range []int{http.StatusForbidden, http.StatusTooManyRequests, http.StatusServiceUnavailable} {
		c := crawl{answers: ofBan.when(banned, refuse(status)), proxies: 200, workers: 4, once: true, length: 300, seed: 1}
		if r := c.through(t, withFleet); r.stall > seconds(110) {
			t.Errorf("status %d: no page arrives for %v, want at most 110 s", status, r.stall)
		}
	}
}

func TestLimitThatBansLeavesMostOfALongList(t *testing.T) {
	testenv.LongSimulation(t)
	economize(t)
	if bans := crawlNamedIn(t, harshCrawls(), "harsh-p200-w16-bucket-1h").crawl.mean(t, 8).bans; bans > 75 {
		t.Errorf("%d of 200 addresses are banned in the mean, want at most 75", bans)
	}
}

// Each wave of bans silences the site, as an outage does, before most addresses have followed the last slowdown.
func TestSlowLimitThatBansIsLearnedInALongList(t *testing.T) {
	testenv.LongSimulation(t)
	economize(t)
	site := perSecond(1.0/30).refusedBy(refuse(429)).blocking(1, 3600, refusing)
	c := crawl{answers: site.behaviour(), exits: inNetworks(100, func(i int) int { return i }), workers: 8, once: true, length: 600}
	if bans := c.mean(t, 8).bans; bans > 60 {
		t.Errorf("%d of 100 addresses are banned in the mean, want at most 60", bans)
	}
}

// mean returns the fleet's pages, lost pages and bans in the mean of some seeds.
func (c crawl) mean(t *testing.T, seeds int) result {
	var sum result
	for seed := 1; seed <= seeds; seed++ {
		r := c.with(func(c *crawl) { c.seed = seed }).through(t, withFleet)
		sum.pages += r.pages
		sum.lost += r.lost
		sum.bans += r.bans
	}
	return result{pages: sum.pages / seeds, lost: sum.lost / seeds, bans: sum.bans / seeds}
}
