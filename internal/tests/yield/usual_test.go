package yield

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/proxyfleet/fleet/internal/testbed/testenv"
	"github.com/proxyfleet/fleet/lease"
)

// TestUsualSites has the ways in which sites commonly enforce a limit. Six workers crawl through twelve proxies for ten minutes.
func TestUsualSites(t *testing.T) {
	testenv.LongSimulation(t)
	economize(t)
	runNamed(t, slices.Concat(usualSites(), fail2banFleets()))
}

func usualCrawl(all ...behaviour) crawl {
	return crawl{answers: firstOf(all...), exits: inNetworks(12, func(i int) int { return i }), workers: 6, length: 600, gullible: true}
}

func inNetworks(proxies int, network func(i int) int) []exit {
	exits := make([]exit, proxies)
	for i := range exits {
		exits[i].network = network(i)
	}
	return exits
}

// refusedBy returns a limit of an application, which takes as long for a refusal as for a page.
func (l limit) refusedBy(a *answer) limit {
	l.refusal = a.saying(blockText).after(pageTime)
	return l
}

func (l limit) blocking(strikes, length int, p penalty) limit {
	l.strikes, l.block, l.penalty = strikes, seconds(length), p
	return l
}

func fail2ban() behaviour {
	return perSecond(0.5).refusedBy(refuse(429)).blocking(5, 600, resetting).behaviour()
}

func usualSites() []named {
	const ofBuckets, ofWindows = 12 * 305, 3600
	share := func(percent, allowed int) goal { return goal{percent: percent, allowed: allowed, polite: true} }
	nginx := func(status int) crawl {
		return usualCrawl(perSecond(0.5).with(func(l *limit) { l.refusal = refuse(status).after(0) }).behaviour())
	}
	challenging := func(a *answer, signs lease.Signs) crawl {
		l := perWindow(10, 20).refusedBy(a).blocking(1, 20, refusing)
		return usualCrawl(blockPages, l.behaviour()).with(func(c *crawl) { c.signs = signs })
	}
	tooMany := func(l limit) behaviour { return l.refusedBy(refuse(429)).behaviour() }
	return []named{
		{"nginx503", share(90, ofBuckets), nginx(503)},
		{"nginx429", share(90, ofBuckets), nginx(429)},
		{"fail2ban", goal{percent: 90, allowed: ofBuckets, polite: true, noBan: true}, usualCrawl(fail2ban())},
		{"drop", share(90, ofBuckets), usualCrawl(perSecond(0.5).refusedBy(refuse(503)).blocking(10, 30, dropping).behaviour())},
		{"page200", share(72, ofWindows), challenging(refuse(200), lease.Signs{Text: blockText})},
		{"cf403", share(72, ofWindows), challenging(challenge(403), lease.Signs{})},
		{"cf503", share(72, ofWindows), challenging(challenge(503), lease.Signs{})},
		{"captcha302", share(72, ofWindows).overSeeds(11), challenging(redirect("/captcha"), lease.Signs{Redirect: "/captcha"})},
		{"bucket-block", share(80, ofBuckets), usualCrawl(perSecond(0.5).refusedBy(refuse(403)).blocking(1, 25, refusing).behaviour())},
		{"quota", share(90, ofWindows), usualCrawl(tooMany(perWindow(20, 40)))},
		{"quota-hour", share(100, 360), usualCrawl(tooMany(perWindow(30, 3600))).with(func(c *crawl) { c.enough = 360 })},
		{"subnet", share(72, 5*605), usualCrawl(tooMany(perSecond(1).with(func(l *limit) { l.key = byNetwork }))).with(func(c *crawl) {
			c.exits = inNetworks(12, func(i int) int { return max(i-7, 0) })
			c.shuffle = true
		})},
		{"login", goal{percent: 90, allowed: 6 * 605, polite: true, noBan: true},
			usualCrawl(accounts, perSecond(1).refusedBy(refuse(429, "Retry-After", "1")).behaviour()).with(func(c *crawl) {
				c.sessions, c.login = true, true
			})},
		{"tarpit", goal{ratio: 1, allowed: ofBuckets}, usualCrawl(perSecond(0.5).blocking(1, 30, slowServing).behaviour())},
		{"bought", share(85, 7200), bought(firstOf())},
		{"bought429", share(90, 10*305), bought(tooMany(perSecond(0.5)))},
	}
}

func shuffled(exits []exit, seed int) []exit {
	exits = slices.Clone(exits)
	rand.New(rand.NewPCG(uint64(seed), 0)).Shuffle(len(exits), func(i, j int) { exits[i], exits[j] = exits[j], exits[i] })
	return exits
}

// bought has four slow proxies, three flaky ones, three good ones, and two that the site forbids.
func bought(b behaviour) crawl {
	forbidden := func(r *request) bool { return r.exits[r.from].network >= 10 }
	c := usualCrawl(ofBan.when(forbidden, refuse(403).after(pageTime)), b)
	for i := range 4 {
		c.exits[i].trip = 1500 * time.Millisecond
	}
	for i := range 3 {
		c.exits[4+i].resets = 0.3
	}
	c.shuffle = true
	return c
}

// fail2banFleets have up to one worker for each proxy.
func fail2banFleets() (all []named) {
	for _, size := range [][2]int{{3, 1}, {3, 2}, {3, 3}, {6, 3}, {6, 6}, {12, 12}, {50, 20}, {50, 50}} {
		c := usualCrawl(fail2ban())
		c.exits, c.workers = inNetworks(size[0], func(i int) int { return i }), size[1]
		c.length = min(c.length, 9000/size[0]) // some thousand pages at most
		all = append(all, named{fmt.Sprintf("fail2ban-p%d-w%d", size[0], size[1]), goal{ratio: floor, noBan: true}, c})
	}
	return append(all, named{"fail2ban-images", goal{ratio: floor, noBan: true}, withLimitedImages()})
}

// withLimitedImages returns a crawl whose pages and images count towards one limit that bans.
func withLimitedImages() crawl {
	c := usualCrawl(perSecond(0.25).blocking(6, 600, resetting).behaviour())
	c.url = func(n int) (host, path string) {
		if elsewhere(0.5, n) {
			return shop, fmt.Sprint("/img/", n, ".jpg")
		}
		return shopPage(n)
	}
	c.exits, c.workers, c.length = c.exits[:6], 4, 120
	return c
}
