package yield

import (
	"testing"

	"github.com/proxyfleet/fleet/internal/testbed/mocknet"
	"github.com/proxyfleet/fleet/internal/testbed/testenv"
)

// TestRecovery has refusals that look like a limit and are none, and limits that change.
func TestRecovery(t *testing.T) {
	testenv.LongSimulation(t)
	economize(t)
	runNamed(t, recoveries())
}

func recoveries() []named {
	private := somePages(0.04, 1)
	restarts := ofOutage.when(func(r *request) bool { return r.at%seconds(420) > seconds(414) }, refuse(503))
	untidy := firstOf(restarts, perSecond(0.6).behaviour(), onPages(private, refuse(403)), atRandom(0.01, 503))
	sick := ofChance.when(func(r *request) bool { return span{30, 70}.has(r.at) && r.luck("sick") < 0.5 }, refuse(503))
	uneven := func(r *request) *answer { return page(scale(seconds(1), 0.1+1.5*r.luck("time")*r.luck("time"))) }
	busyShop := firstOf(perSecond(0.6).behaviour(), onPages(private, refuse(403)), atRandom(0.01, 502), uneven)
	quick := limit{kind: mocknet.Sliding, n: 5, period: seconds(1), refusal: atOnceWith(403)}
	return []named{
		{"burning", atLeast(1.1), crawl{answers: burning(300, refuse(403)), proxies: 20}},
		{"burning-noisy", atLeast(1), crawl{answers: firstOf(burning(300, refuse(403)), atRandom(0.02, 503, 429, 403)), proxies: 20}},
		{"sick-backend", atLeast(0.75), crawl{answers: sick}},
		{"shop-cookie", atLeast(0.8), crawl{answers: busyShop, hopeless: private, header: oneCookie, queries: true}},
		{"long-shop", atLeast(0.75), crawl{answers: untidy, hopeless: private, proxies: 5, workers: 3, length: 2400}},
		{"long-small", atLeast(0.75), crawl{answers: untidy, hopeless: private, proxies: 2, workers: 2, length: 1800}},
		{"long-tides", atLeast(0.75), crawl{answers: tides(), proxies: 5, workers: 3, length: 2400}},
		{"overtaken-pages", atLeast(floor), crawl{answers: quick.behaviour(), think: seconds(2), proxies: 2, workers: 24}},
		{"ban-and-noise", goal{ratio: 2, noBan: true}, crawl{answers: firstOf(perSecond(0.6).blocking(8, 600, refusing).behaviour(), atRandom(0.02, 503))}},
		{"harsh-bucket", atLeast(1), harsh(perSecond(0.5), 20, 6)},
		{"harsh-window", atLeast(1), harsh(perWindow(30, 60), 20, 6)},
		{"harsh-large", atLeast(1), harsh(perWindow(10, 60), 50, 5)},
	}
}

// harsh has a site that bans for an hour at the first excess.
func harsh(l limit, proxies, workers int) crawl {
	l.refusal = refuse(403)
	return crawl{answers: l.blocking(1, 3600, refusing).behaviour(), proxies: proxies, workers: workers, length: 300}
}

// tides has a limit that is low and high for five minutes each.
func tides() behaviour {
	low, high := perSecond(0.25).behaviour(), perSecond(1).behaviour()
	return func(r *request) *answer {
		if r.at%seconds(600) < seconds(300) {
			return low(r)
		}
		return high(r)
	}
}
