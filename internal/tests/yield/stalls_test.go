package yield

import (
	"net/http"
	"testing"

	"github.com/proxyfleet/fleet/internal/testbed/testenv"
)

// TestStalls has sites at which a cause is easily inferred that does not exist, and similar ones at which it does.
func TestStalls(t *testing.T) {
	testenv.LongSimulation(t)
	economize(t)
	runNamed(t, stalls())
}

func stalls() []named {
	onePage := func(int) (host, path string) { return shopPage(1) }
	section := func(run int, a *answer, header func(http.Header, int, int)) crawl {
		return badURLs(0.03, run, a).with(func(c *crawl) { c.header, c.queries, c.length = header, true, 600 })
	}
	moving := func(ratio float64) goal { return goal{ratio: ratio, lost: 1, stall: 60} }
	asking := func(l limit) behaviour { return l.with(func(l *limit) { l.retryAfter = true }).behaviour() }
	ofCookie := perWindow(150, 60).with(func(l *limit) { l.key = byKey })
	halved := func(rate float64) behaviour {
		return perSecond(rate).refusedBy(refuse(429)).blocking(5, 600, resetting).behaviour()
	}
	blocked := ofBan.when(func(r *request) bool { return r.from < 3 }, blockPage())
	wave := ofBan.when(func(r *request) bool { return r.from < 4 && r.at >= seconds(20) }, refuse(403))
	private := badURLs(0.07, 1, challenge(403))
	return []named{
		{"overrun-1x8", goal{ratio: floor, polite: true, lost: 0.04, seeds: 9}, crawl{answers: perSecond(2).behaviour(), proxies: 1, length: 120}},
		{"overrun-1x4", goal{ratio: floor, polite: true, lost: 0.1, seeds: 9}, crawl{answers: perSecond(2).behaviour(), proxies: 1, workers: 4, length: 120}},
		{"flaky-tunnels", goal{ratio: 0.9, lost: 1}, crawl{tunnels: atRandom(0.4, 503), proxies: 8, workers: 6, length: 200}},
		{"limited-tunnels", goal{ratio: floor, polite: true, lost: 0.1}, crawl{tunnels: perSecond(0.5).behaviour(), proxies: 8, workers: 6, length: 300}},
		{"limited-tunnels-1", goal{ratio: floor, polite: true, lost: 0.1}, crawl{tunnels: perSecond(2).behaviour(), proxies: 1, workers: 8, length: 300}},
		{"flaky-tunnels-1", goal{ratio: 0.8, lost: 1}, crawl{tunnels: atRandom(0.4, 503), proxies: 1, workers: 4, length: 300}},
		{"flaky-and-limit", goal{ratio: 0.6, lost: 1}, crawl{tunnels: atRandom(0.4, 503), answers: perSecond(0.4).behaviour(), proxies: 8, length: 300}},
		{"limited-seldom", goal{ratio: floor, polite: true, lost: 0.1}, crawl{tunnels: perSecond(0.1).behaviour(), proxies: 50, workers: 16, length: 300}},
		{"limited-together", goal{ratio: floor, polite: true, lost: 0.1}, crawl{tunnels: perSecond(3).with(func(l *limit) { l.key = together }).behaviour(), proxies: 12, length: 300}},
		{"throttled-login", moving(0.5), badURLs(0.11, 10, refuse(429, "Retry-After", "600")).with(func(c *crawl) {
			c.answers = firstOf(accounts, c.answers)
			c.sessions, c.login, c.workers, c.length = true, true, 2, 600
		})},
		{"throttled-posts", moving(0.5), badURLs(0.08, 10, refuse(429, "Retry-After", "600")).with(func(c *crawl) { c.posts, c.workers, c.length = true, 3, 600 })},
		{"blocked-and-private", goal{ratio: 0.85, lost: 1}, private.with(func(c *crawl) { c.answers, c.workers, c.length = firstOf(blocked, private.answers), 3, 600 })},
		{"polled-fail2ban", goal{ratio: 2, noBan: true}, crawl{answers: fail2ban(), url: onePage, workers: 4, proxies: 6, length: 300}},
		{"maintenance", goal{ratio: 0.75}, crawl{answers: during(span{5, 6}, refuse(503, "Retry-After", "600")), proxies: 6, length: 60}},
		{"throttled-section", moving(0.5), section(15, refuse(429), oneCookie)},
		{"throttled-key", moving(0.5), section(15, refuse(429), oneKey)},
		{"throttled-ra", moving(0.5), section(15, refuse(429, "Retry-After", "600"), oneCookie)},
		{"throttled-solo", goal{ratio: 0.7, lost: 1, stall: 120}, section(15, refuse(429), oneCookie).with(func(c *crawl) { c.workers = 1 })},
		{"cookie-window", goal{ratio: floor, lost: 0.05, polite: true}, crawl{answers: ofCookie.behaviour(), header: oneCookie, length: 600}},
		{"key-window-long", goal{ratio: floor, lost: 0.05, polite: true}, crawl{answers: ofCookie.behaviour(), header: oneKey, length: 600}},
		{"down429-key", goal{ratio: 0.85, lost: 0.05}, crawl{answers: during(span{20, 80}, refuse(429)), header: oneKey, length: 200}},
		{"asked-ban", goal{ratio: 1, mayLose: true, polite: true}, crawl{answers: asking(perSecond(0.5).blocking(1, 600, untilQuiet)), proxies: 4, workers: 3, length: 1500}},
		{"asked-long-fail2ban", goal{ratio: 2, lost: 1}, usualCrawl(perSecond(0.5).refusedBy(refuse(429, "Retry-After", "120")).blocking(5, 600, resetting).behaviour())},
		{"asked-key", goal{ratio: floor, lost: 0.1, refusals: 40}, crawl{answers: during(span{20, 140}, refuse(429, "Retry-After", "10")), header: oneKey, length: 300}},
		{"asked-one-then-all", goal{ratio: floor, lost: 1, stall: 60}, crawl{length: 200, answers: firstOf(
			ofBan.when(func(r *request) bool { return r.from == 0 }, refuse(429, "Retry-After", "3600")), during(span{60, 61}, refuse(429, "Retry-After", "600")))}},
		{"noisy-limit", atLeast(0.75), crawl{answers: firstOf(perSecond(0.6).behaviour(), atRandom(0.05, 429)), proxies: 8, length: 600}},
		{"fail2ban-halved", goal{ratio: 2, noBan: true}, usualCrawl(changing(halved(0.8), 200, halved(0.4)))},
		{"pausing-proxies", atLeast(0.8), crawl{exits: []exit{{away: span{3, 13}}, {away: span{15, 25}}, {away: span{27, 37}}}, workers: 4}},
		{"ban-wave", goal{ratio: floor}, crawl{answers: wave, proxies: 7, workers: 16, once: true, length: 120}},
		{"banned-sessions", atLeast(0.85), crawl{answers: burning(600, refuse(429)), sessions: true, proxies: 20, length: 300}},
	}
}
