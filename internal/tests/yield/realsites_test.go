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

// Clients that do not retry get 97 % of a site behind the limit_req of nginx, as in TestRealSite.
func TestMirrorBehindNginx(t *testing.T) {
	testenv.Simulation(t)
	economize(t)
	var folders []string // of each file
	for _, f := range []struct {
		name  string
		files int
	}{{"", 1}, {"/_static", 3}, {"/c-api", 64}, {"/extending", 7}, {"/faq", 9}, {"/howto", 20}, {"/library", 53}, {"/reference", 11}, {"/tutorial", 17}} {
		folders = append(folders, slices.Repeat([]string{f.name}, f.files)...)
	}
	for name, nginx := range map[string]limit{ // its burst does not count the first request
		"strict": {kind: mocknet.Bucket, n: 4, period: 20 * time.Second, refusal: atOnceWith(http.StatusTooManyRequests)},
		"mild":   {kind: mocknet.Bucket, n: 6, period: 6 * time.Second, refusal: atOnceWith(http.StatusServiceUnavailable)},
	} {
		for client, workers := range map[string]int{"wget": 1, "scrapy": 8, "curl": 50, "aiohttp": 100} {
			t.Run(name+"-"+client, func(t *testing.T) {
				atEachSpeed(t, crawl{
					answers: nginx.behaviour(), think: time.Millisecond, proxies: 12,
					url:     func(n int) (host, path string) { return shop, fmt.Sprint(folders[n], "/", n) },
					workers: workers, once: true, timeout: 180, job: len(folders), length: 480,
				}, func(r result) bool { return 100*r.pages >= 97*len(folders) })
			})
		}
	}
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
