package yield

import (
	"fmt"
	"net/http"
	"testing"
	"time"

	"github.com/proxyfleet/fleet/internal/testbed/mocknet"
	"github.com/proxyfleet/fleet/internal/testbed/testenv"
)

// TestBlockWithEachKindOfCrawler has a site like mod_evasive, whose block lasts while requests arrive.
func TestBlockWithEachKindOfCrawler(t *testing.T) {
	testenv.LongSimulation(t)
	economize(t)
	runNamed(t, kindsOfCrawlers())
}

func kindsOfCrawlers() []named {
	site := behind(16, 3, 120, limit{kind: mocknet.Aligned, n: 5, period: time.Second, refusal: atOnceWith(403)}.blocking(1, 10, untilQuiet))
	oneCookie := func(h http.Header, _, _ int) { h.Set("Cookie", "lang=en") }
	ownToken := func(h http.Header, worker, _ int) { h.Set("Authorization", fmt.Sprint("Bearer ", worker)) }
	enough := goal{percent: 40, allowed: 1800, refusals: 100}
	return []named{
		{"evasive-cookie", enough, site.with(func(c *crawl) { c.header = oneCookie })},
		{"evasive-tokens", enough, site.with(func(c *crawl) { c.header = ownToken })},
		{"evasive-queries", enough, site.with(func(c *crawl) { c.queries = true })},
		{"evasive-posts", enough, site.with(func(c *crawl) { c.posts = true })},
		{"evasive-processes", enough, site.with(func(c *crawl) { c.processes = 16 })},
	}
}

// TestCrowdAtSiteThatBans has more workers than addresses, so the first seconds decide.
func TestCrowdAtSiteThatBans(t *testing.T) {
	testenv.LongSimulation(t)
	economize(t)
	runNamed(t, crowds())
}

func crowds() []named {
	return []named{{"fail2ban-crowd", goal{ratio: floor, noBan: true}, crawl{answers: fail2ban(), workers: 16, processes: 4, length: 40}}}
}
