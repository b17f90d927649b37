package yield

import (
	"net/http"
	"testing"

	"github.com/proxyfleet/fleet/internal/testbed/testenv"
)

// checkCell checks the mean of some seeds of a cell of TestBanGrid.
func checkCell(t *testing.T, cell banCell, seeds int) {
	t.Helper()
	var pages, ideal, lost int
	for seed := 1; seed <= seeds; seed++ {
		c := cell.crawl(600).with(func(c *crawl) { c.seed = seed })
		r := c.through(t, withFleet)
		pages += r.pages
		ideal += c.ideal()
		lost += r.lost
	}
	if 100*pages < 70*ideal || lost > 8*seeds {
		t.Errorf("%v: %d %% of the ideal and %d lost pages in a run, want at least 70 %% and at most 8", cell, 100*pages/ideal, lost/seeds)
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
		c := crawl{answers: when(banned, refuse(status)), proxies: 200, workers: 4, once: true, length: 300, seed: 1}
		if r := c.through(t, withFleet); r.stall > seconds(110) {
			t.Errorf("status %d: no page arrives for %v, want at most 110 s", status, r.stall)
		}
	}
}

func TestLimitThatBansLeavesMostOfALongList(t *testing.T) {
	testenv.LongSimulation(t)
	economize(t)
	const seeds = 8
	bans := 0
	for seed := 1; seed <= seeds; seed++ {
		bans += harshCrawl("harsh-p200-w16-bucket-1h").with(func(c *crawl) { c.seed = seed }).through(t, withFleet).bans
	}
	if bans > 75*seeds {
		t.Errorf("%d of 200 addresses are banned in the mean, want at most 75", bans/seeds)
	}
}

func harshCrawl(name string) crawl {
	for _, h := range harshCrawls() {
		if h.name == name {
			return h.crawl
		}
	}
	panic("no crawl " + name)
}
