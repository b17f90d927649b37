package yield

import (
	"fmt"
	"net/http"
	"slices"
	"testing"
	"time"

	"github.com/proxyfleet/fleet/internal/testbed/mocknet"
	"github.com/proxyfleet/fleet/internal/testbed/testenv"
)

// The tests of this file hold the bounds for the crawls of real servers in package traffic, whose own results depend on the machine.

// atEachSpeed checks every seed of a crawl, with the round trips of an idle machine, a busy one, and a real network.
func atEachSpeed(t *testing.T, described crawl, isEnough func(result) bool) {
	for _, trip := range []time.Duration{2 * time.Millisecond, 20 * time.Millisecond, roundTrip} {
		described.exits = slices.Repeat([]exit{{trip: trip}}, described.proxies)
		for i := range *seeds {
			described.seed = *seed + i
			got := described.through(t, withFleet)
			report := t.Logf
			if !isEnough(got) {
				report = t.Errorf
			}
			report("-seeds 1 -seed %d, round trip %v: %d pages, %d lost, %d refusals in %.0f s",
				described.seed, trip, got.pages, got.lost, got.refusals, got.took.Seconds())
		}
	}
}

// mirror returns the crawl of TestRealSite, by a client that does not retry.
func mirror(nginx limit, workers int) crawl {
	var folders []string // of each file
	for _, f := range []struct {
		name  string
		files int
	}{{"", 1}, {"/_static", 3}, {"/c-api", 64}, {"/extending", 7}, {"/faq", 9}, {"/howto", 20}, {"/library", 53}, {"/reference", 11}, {"/tutorial", 17}} {
		folders = append(folders, slices.Repeat([]string{f.name}, f.files)...)
	}
	return crawl{
		answers: nginx.behaviour(), think: time.Millisecond, proxies: 12,
		url:     func(n int) (host, path string) { return shop, fmt.Sprint(folders[n], "/", n) },
		workers: workers, once: true, timeout: 180, job: len(folders), length: 480,
	}
}

// nginxLimits are those of TestRealSite. The burst of limit_req does not count the first request.
func nginxLimits() map[string]limit {
	return map[string]limit{
		"strict": {kind: mocknet.Bucket, n: 4, period: 20 * time.Second, refusal: atOnceWith(http.StatusTooManyRequests)},
		"mild":   {kind: mocknet.Bucket, n: 6, period: 6 * time.Second, refusal: atOnceWith(http.StatusServiceUnavailable)},
	}
}

// Clients that do not retry get 97 % of a site behind the limit_req of nginx, as in TestRealSite.
func TestMirrorBehindNginx(t *testing.T) {
	testenv.Simulation(t)
	economize(t)
	for name, nginx := range nginxLimits() {
		for client, workers := range map[string]int{"wget": 1, "scrapy": 8, "curl": 50, "aiohttp": 100} {
			t.Run(name+"-"+client, func(t *testing.T) {
				c := mirror(nginx, workers)
				atEachSpeed(t, c, func(r result) bool { return 100*r.pages >= 97*c.job })
			})
		}
	}
}

// busyMirrors have curl at the strict limit, on machines under several loads.
func busyMirrors() (all []named) {
	for _, load := range []time.Duration{30 * time.Millisecond, 100 * time.Millisecond, 300 * time.Millisecond, 600 * time.Millisecond} {
		c := mirror(nginxLimits()["strict"], 50)
		c.exits, c.load = slices.Repeat([]exit{{trip: 2 * time.Millisecond}}, c.proxies), load
		c.wait = 120 // as in the gateway, whose runs do not repeat
		all = append(all, named{name: fmt.Sprint("mirror-load-", load), crawl: c})
	}
	return all
}

// Each address spends its quota in three windows, as in TestAnnouncedQuotaIsRead. A fleet that ignores the headers is refused at least
// once at each address.
func TestAnnouncedQuotaIsKept(t *testing.T) {
	testenv.Simulation(t)
	economize(t)
	const (
		proxies, quota = 10, 10
		pages          = proxies*quota*3 + proxies
		mostRefusals   = 5 // one address tests whether the site enforces what it states
	)
	stating := limit{kind: mocknet.Window, n: quota, period: 4 * time.Second, retryAfter: true, announce: express, refusal: atOnceWith(429)}
	atEachSpeed(t, crawl{answers: stating.behaviour(), think: 50 * time.Millisecond, proxies: proxies, workers: proxies, once: true, job: pages},
		func(r result) bool { return r.pages == pages && r.refusals <= mostRefusals })
}

// Uneven delays mix the pages and the refusals of a burst, and give a bucket the time to have a token for the canary request.
func TestMirrorOnABusyMachine(t *testing.T) {
	testenv.LongSimulation(t)
	economize(t)
	var losing []string
	for _, n := range busyMirrors() {
		for seed := 1; seed <= 50; seed++ {
			if r := n.crawl.with(func(c *crawl) { c.seed = seed }).through(t, withFleet); r.pages < n.crawl.job {
				losing = append(losing, fmt.Sprintf("%s with seed %d: %d files", n.name, seed, r.pages))
			}
		}
	}
	if len(losing) > 2 {
		t.Errorf("%d of 200 runs lose files, want at most 2: %q", len(losing), losing)
	}
}
