package yield

import (
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/proxyfleet/fleet/internal/testbed/testenv"
)

// Each test of this file is for one rule. Its table has the faults that the rule cures, and the crawls that look the same and that it must spare.

func TestRefusedFromTheStart(t *testing.T) {
	testenv.Simulation(t)
	economize(t)
	runNamed(t, refusedFromTheStart())
}

func TestSteering(t *testing.T) {
	testenv.Simulation(t)
	economize(t)
	runNamed(t, steeredCrawls())
}

func TestFallbackForNewHost(t *testing.T) {
	testenv.Simulation(t)
	economize(t)
	runNamed(t, newHosts())
}

func TestOnlyProxyAt503(t *testing.T) {
	testenv.Simulation(t)
	economize(t)
	runNamed(t, onlyProxyAt503())
}

func TestRefusedSessions(t *testing.T) {
	testenv.Simulation(t)
	economize(t)
	runNamed(t, refusedSessions())
}

func TestQuickBlockPagesKeepNoAddressOut(t *testing.T) {
	testenv.Simulation(t)
	economize(t)
	runNamed(t, quickAnswers())
}

func bothSides() []named {
	return slices.Concat(refusedFromTheStart(), steeredCrawls(), newHosts(), onlyProxyAt503(), refusedSessions(), quickAnswers())
}

// refusedFromTheStart has addresses whose limit an earlier job has spent, and others that are banned.
func refusedFromTheStart() (all []named) {
	for _, status := range []int{http.StatusTooManyRequests, http.StatusServiceUnavailable} {
		early := ofLimit.when(func(r *request) bool { return r.from%3 != 0 && r.at < seconds(10) }, refuse(status))
		spent := crawl{answers: firstOf(early, perSecond(0.5).refusedBy(refuse(status)).behaviour()), proxies: 6, workers: 3, once: true, length: 120}
		banned := crawl{answers: ofBan.when(func(r *request) bool { return r.from%5 != 0 }, refuse(status)), proxies: 60, workers: 4, once: true, length: 120}
		all = append(all,
			named{fmt.Sprint("start-spent-", status), goal{percent: 75, allowed: 360}, spent},
			named{fmt.Sprint("start-banned-", status), goal{percent: 75, allowed: banned.ideal()}, banned})
	}
	return all
}

// steeredCrawls send POSTs, which get no retry.
func steeredCrawls() []named {
	budget := perWindow(7, 3600).refusedBy(refuse(403)).blocking(1, 3600, refusing).behaviour() // an even rotation needs four
	few := ofBan.when(func(r *request) bool { return r.from%50 == 0 }, refuse(403))
	half := ofBan.when(func(r *request) bool { return r.from%2 == 0 }, refuse(403))
	clone := crawl{answers: half, proxies: 40, workers: 1, once: true, job: 45, posts: true}
	clone.url = func(n int) (string, string) { // as git does: a GET, and then two POSTs
		if n%3 == 0 {
			return shop, fmt.Sprint("/refs/", n, "?service=upload-pack")
		}
		return shopPage(n)
	}
	return []named{
		{"posts-few-banned", goal{ratio: floor, noBan: true}, crawl{answers: firstOf(few, budget), proxies: 150, posts: true, job: 450}},
		{"posts-half-banned", goal{ratio: 1, lost: 0.1}, clone},
	}
}

// newHosts answer 429 to the regular proxies before their first page.
func newHosts() []named {
	const static = "static.shop.test"
	site := func(b behaviour, host func(n int) string) crawl {
		url := func(n int) (string, string) { return host(n), fmt.Sprint("/page/", n) }
		return crawl{answers: b, url: url, exits: []exit{{}, {}, {}, {}, {paid: true}}, workers: 2, once: true, length: 120}
	}
	staticIf := func(condition func(n int) bool) func(int) string {
		return func(n int) string {
			if condition(n) {
				return static
			}
			return shop
		}
	}
	regular := func(r *request) bool { return !r.exits[r.from].paid }
	unwanted := ofBan.when(func(r *request) bool { return regular(r) && isShop(r) }, refuse(429))
	served, spared := goal{percent: 50, allowed: 480, lost: 0.05}, goal{percent: 95, allowed: 80, lost: 1, unpaid: true}
	return []named{
		{"host-after-a-file", served, site(unwanted, staticIf(func(n int) bool { return n == 0 }))},
		{"host-after-files", served, site(unwanted, staticIf(func(n int) bool { return n < 50 }))},
		{"host-beside-files", served, site(unwanted, staticIf(func(n int) bool { return n%2 == 0 }))},
		{"host-at-a-bucket", spared, site(perSecond(0.2).of(regular), staticIf(func(n int) bool { return n < 30 }))},
		{"host-at-a-window", spared, site(perWindow(10, 60).of(regular), staticIf(func(n int) bool { return n < 41 }))},
		{"host-for-each-page", spared, site(perWindow(10, 60).of(regular), func(n int) string { return fmt.Sprint("s", n, ".shop.test") })},
	}
}

// onlyProxyAt503 has the default refusal of nginx's limit_req, and URLs that always give the same.
func onlyProxyAt503() []named {
	limited := nearSite(perSecond(1).refusedBy(atOnceWith(503)).behaviour(), 1, 40).with(func(c *crawl) { c.job, c.think = 40, time.Millisecond })
	banned := crawl{answers: perSecond(1).refusedBy(refuse(503)).blocking(20, 600, refusing).behaviour(), proxies: 1, workers: 1, once: true, job: 200, length: 1800}
	broken := func(share float64, a *answer) crawl {
		return badURLs(share, 1, a).with(func(c *crawl) { c.proxies, c.workers, c.once = 1, 1, true })
	}
	return []named{
		{"only-proxy-limit", goal{percent: 100, allowed: 40}, limited},
		{"only-proxy-ban", goal{percent: 75, allowed: 200, lost: 1}, banned},
		{"only-proxy-slow-503", atLeast(0.9), broken(0.05, refuse(503).after(seconds(10)))},
		{"only-proxy-few-503", atLeast(0.9), broken(0.05, refuse(503))},
		{"only-proxy-many-503", atLeast(0.85), broken(0.3, refuse(503))},
	}
}

// refusedSessions get only 429s, while other sessions are served. The site of a login counts a move as a ban.
func refusedSessions() []named {
	isFirst := func(r *request) bool { return strings.HasPrefix(r.header.Get("Cookie"), "id=0") }
	twoInARow := func(r *request) bool { // the address of the first session, and the one that it moves to
		banned := stateOf[[]int](r.site, "banned")
		if isFirst(r) && r.at > seconds(10) && len(*banned) < 2 && !slices.Contains(*banned, r.from) {
			*banned = append(*banned, r.from)
		}
		return slices.Contains(*banned, r.from)
	}
	moved := crawl{answers: ofBan.when(twoInARow, refuse(429)), proxies: 30, workers: 2, sessions: true, header: ownCookie, warmUp: 240, length: 300}
	all := []named{{"session-banned-twice", goal{percent: 90, allowed: moved.ideal()}, moved}}
	folders := when(func(r *request) bool { return !isDocument(r) }, page(pageTime)) // they need no login
	for moves, length := range []int{40, 300} {                                      // a backoff beyond the wait of a session moves it, but only once
		limited := ofLimit.when(func(r *request) bool { return isFirst(r) && span{10, 10 + length}.has(r.at) }, refuse(429))
		c := crawl{answers: firstOf(folders, limited, accounts), proxies: 30, workers: 2, sessions: true, login: true, length: length + 100}
		all = append(all, named{fmt.Sprint("session-limited-", length), goal{ratio: 0.8, lost: 1, noBan: true, bans: moves}, c})
	}
	return all
}

// quickAnswers come from a few addresses: block pages that nothing recognizes, because the crawl polls one URL, or the pages of good proxies.
func quickAnswers() []named {
	blocked := ofBan.when(func(r *request) bool { return r.from%3 == 0 }, redirect("/geo"))
	polled := crawl{answers: firstOf(blockPages, blocked), url: func(int) (string, string) { return shopPage(0) }, workers: 1}
	waitingRoom := func(r *request) *answer {
		switch {
		case r.from%2 == 0:
			return nil
		case strings.HasSuffix(r.path, "?room"):
			return page(seconds(5))
		}
		return redirect(r.path + "?room")
	}
	slow := when(func(r *request) bool { return r.from%2 != 0 }, page(seconds(3)))
	return []named{
		{"quick-block-pages", goal{ratio: 0.9, lost: 1}, polled},
		{"slow-behind-redirects", goal{ratio: 2}, crawl{answers: waitingRoom, workers: 2}},
		{"quick-behind-redirects", goal{ratio: 1.5}, crawl{answers: firstOf(signedLinks(1), slow), workers: 2}},
	}
}
