package yield

import (
	"fmt"
	"net/http"
	"slices"
	"testing"
	"time"

	"github.com/proxyfleet/fleet/internal/testbed/testenv"
)

// TestMessy has ordinary, untidy crawls. Most of the sites have no limit.
func TestMessy(t *testing.T) {
	testenv.LongSimulation(t)
	economize(t)
	runNamed(t, messyCrawls())
}

func messyCrawls() []named {
	return slices.Concat(noisyCrawls(), crawlsWithBadURLs(), slowCrawls(), outages(), limitedCrawls(), boundCrawls(), jobs())
}

// atLeast asks for a share of round-robin's pages, and no more lost ones.
func atLeast(ratio float64) goal { return goal{ratio: ratio, lost: 1} }

func onlyFloor() goal { return goal{ratio: floor, mayLose: true} }

func noisyCrawls() []named {
	return []named{
		{"clean", atLeast(0.95), crawl{}},
		{"rand429-2", atLeast(0.9), crawl{answers: atRandom(0.02, 429)}},
		{"rand429-10", atLeast(0.9), crawl{answers: atRandom(0.1, 429)}},
		{"rand403-5", atLeast(0.9), crawl{answers: atRandom(0.05, 403)}},
		{"rand503-20", atLeast(0.9), crawl{answers: atRandom(0.2, 503)}},
		{"rand403-5-many", atLeast(0.9), crawl{answers: atRandom(0.05, 403), proxies: 100}},
		{"solo-mix", atLeast(0.9), crawl{answers: atRandom(0.05, 503, 502, 429, 403), proxies: 3, workers: 1}},
		{"rand502-10", onlyFloor(), crawl{answers: atRandom(0.1, 502)}},
		{"randmix-5", onlyFloor(), crawl{answers: atRandom(0.05, 503, 502, 429, 403)}},
		{"rand429-2-few", onlyFloor(), crawl{answers: atRandom(0.02, 429), proxies: 3}},
	}
}

func badURLs(share float64, run int, a *answer) crawl {
	return crawl{answers: onPages(somePages(share, run), a), hopeless: somePages(share, run)}
}

func crawlsWithBadURLs() []named {
	return []named{
		{"fixed403", atLeast(0.85), badURLs(0.1, 1, refuse(403))},
		{"fixed500", atLeast(0.85), badURLs(0.1, 1, refuse(500))},
		{"fixed429-1", atLeast(0.85), badURLs(0.01, 1, refuse(429))},
		{"fixed429-ra", atLeast(0.85), badURLs(0.01, 1, refuse(429, "Retry-After", "600"))},
		{"fixed429", onlyFloor(), badURLs(0.1, 1, refuse(429))},
		{"fixed503-ra", onlyFloor(), badURLs(0.01, 1, refuse(503, "Retry-After", "120"))},
		{"fixedcf", onlyFloor(), badURLs(0.05, 1, challenge(403))},
		{"fixedhang", onlyFloor(), badURLs(0.02, 1, page(never))},
		{"section403", atLeast(0.75), badURLs(0.1, 30, refuse(403))},
		{"section503", atLeast(0.75), badURLs(0.1, 30, refuse(503))},
		{"section403-cookie", onlyFloor(), badURLs(0.1, 30, refuse(403)).with(func(c *crawl) { c.header = oneCookie })},
		{"tenants", atLeast(0.85), crawl{
			answers: ofURL.when(func(r *request) bool { return !isShop(r) }, refuse(429)),
			url:     mixedURLs(0.05, "api.shop.test", "/page/"), hopeless: func(_, n int) bool { return elsewhere(0.05, n) },
		}},
		{"one-of-five", atLeast(0.85), crawl{
			answers:  ofOutage.when(func(r *request) bool { return r.host == "h0.test" }, refuse(429)),
			url:      func(n int) (string, string) { return fmt.Sprintf("h%d.test", n%5), fmt.Sprint("/page/", n) },
			hopeless: func(_, n int) bool { return n%5 == 0 },
		}},
		{"one-of-five-down", atLeast(floor), crawl{
			answers:  ofOutage.when(func(r *request) bool { return r.host == "h0.test" && r.at > seconds(20) }, refuse(503)),
			url:      func(n int) (string, string) { return fmt.Sprintf("h%d.test", n%5), fmt.Sprint("/page/", n) },
			hopeless: func(_, n int) bool { return n%5 == 0 }, workers: 3, length: 600,
		}},
	}
}

func slowCrawls() []named {
	quick := func(*request) *answer { return page(100 * time.Millisecond) }
	return []named{
		{"tail", onlyFloor(), crawl{answers: heavyTail}},
		{"tail-random", onlyFloor(), crawl{answers: logNormal}},
		{"tail-runs", atLeast(0.85), crawl{answers: firstOf(onPages(somePages(0.1, 30), page(5*time.Second)), quick)}},
		{"slow-spell", atLeast(0.85), crawl{answers: during(span{20, 80}, page(5*time.Second)), length: 200}},
		{"overload", atLeast(0.85), crawl{answers: overloaded(span{20, 110}), length: 200}},
	}
}

func outages() []named {
	down := func(a *answer) crawl { return crawl{answers: during(span{20, 80}, a), length: 200} }
	next := func(c *crawl) { c.restart, c.length = span{70, 85}, 90 }
	maintenance := refuse(503, "Retry-After", "600")
	all := []named{
		{"down503", goal{ratio: 0.85, lost: 0.2}, down(refuse(503))},
		{"down429", goal{ratio: 0.85, lost: 0.2}, down(refuse(429))},
		{"down403", atLeast(0.85), down(refuse(403))},
		{"down503-ra", atLeast(0.7), down(maintenance)},
		{"down503-ra-next", atLeast(0.7), down(maintenance).with(next)},
		{"down503-next", onlyFloor(), down(refuse(503)).with(next)},
		{"down-refused", onlyFloor(), crawl{closed: span{20, 80}, length: 200}},
		{"agent403-next", onlyFloor(), correctedAgent(refuse(403))},
		{"agent429-next", onlyFloor(), correctedAgent(refuse(429))},
		{"agentcf-next", onlyFloor(), correctedAgent(challenge(403))},
	}
	for _, status := range []int{503, 502, 429, 403} {
		all = append(all, named{fmt.Sprint("blip", status), onlyFloor(), crawl{answers: during(span{20, 25}, refuse(status))}})
	}
	return all
}

// correctedAgent has a site that refuses the User-Agent of the earlier run.
func correctedAgent(a *answer) crawl {
	agents := []string{"python-requests", "Mozilla/5.0"}
	return crawl{
		answers: ofClient.when(func(r *request) bool { return r.header.Get("User-Agent") == agents[0] }, a),
		header:  func(h http.Header, _, run int) { h.Set("User-Agent", agents[run]) }, restart: span{30, 35}, length: 90,
	}
}

func limitedCrawls() []named {
	usual := perSecond(0.5).behaviour()
	search := func(a *answer) crawl {
		l := perWindow(3, 60).with(func(l *limit) { l.only, l.refusal = isSearch, a })
		return crawl{answers: l.behaviour(), url: mixedURLs(0.1, shop, "/search/")}
	}
	keyed := func(l limit) behaviour { return l.with(func(l *limit) { l.key = byKey }).behaviour() }
	sixHosts := func(format string) crawl {
		return crawl{answers: usual, proxies: 6, workers: 6, url: func(n int) (string, string) {
			return fmt.Sprintf(format, int(chance("url", n)*6)), fmt.Sprint("/page/", n)
		}}
	}
	return []named{
		{"limit", goal{ratio: 0.9, lost: 1, polite: true}, crawl{answers: usual}},
		{"halved", goal{ratio: 0.9, lost: 1, polite: true}, crawl{answers: changing(perSecond(1).behaviour(), 60, usual), length: 240}},
		{"lifted", goal{ratio: 0.85, lost: 1, polite: true}, crawl{answers: changing(usual, 60, firstOf()), length: 240}},
		{"impatient", goal{ratio: 0.7, lost: 0.2, polite: true}, crawl{answers: perWindow(20, 40).behaviour(), timeout: 10}},
		{"impatient-crowd", goal{ratio: 0.7, lost: 0.2, polite: true}, crawl{answers: usual, proxies: 3, workers: 20, timeout: 10}},
		{"solo", onlyFloor(), crawl{answers: usual, proxies: 3, workers: 1}},
		// A quicker crawl meets more searches.
		{"search", goal{ratio: 0.85, lost: 1.5}, search(refuse(429))},
		{"search-ra", goal{ratio: 0.85, lost: 1.5}, search(refuse(429, "Retry-After", "60"))},
		{"images", onlyFloor(), crawl{
			answers: perSecond(0.5).with(func(l *limit) { l.only = isShop }).behaviour(), url: mixedURLs(0.7, "img.shop.test", "/img/"), proxies: 4,
		}},
		{"subdomains", onlyFloor(), sixHosts("s%d.shop.test")},
		{"cdn", onlyFloor(), sixHosts("h%d.test")},
		{"key", atLeast(0.85), crawl{answers: keyed(perSecond(5)), header: oneKey}},
		{"key-window", onlyFloor(), crawl{answers: keyed(perWindow(100, 30)), header: oneCookie}},
		{"keys", onlyFloor(), crawl{header: ownKey, answers: keyed(perSecond(0.2).with(func(l *limit) {
			l.only = func(r *request) bool { return byKey(r) == "k0" }
		}))}},
	}
}

// boundCrawls have answers that depend on the address.
func boundCrawls() []named {
	geo := func(a *answer, think time.Duration) crawl {
		odd := func(r *request) bool { return r.from%2 == 1 }
		return crawl{answers: firstOf(blockPages, ofBan.when(odd, a), func(*request) *answer { return page(think) })}
	}
	return []named{
		{"geo403", goal{ratio: 1.5, lost: 1, polite: true}, geo(refuse(403), pageTime)},
		{"geo451", atLeast(0.85), geo(refuse(451), pageTime)},
		{"geo200", atLeast(0.85), geo(blockPage(), 800*time.Millisecond)},
		{"geo302", onlyFloor(), geo(redirect("/geo").after(10*time.Millisecond), 800*time.Millisecond)},
		{"signed", atLeast(0.85), crawl{answers: signedLinks(0.1)}},
		{"cart", atLeast(0.85), crawl{answers: cart, cookies: true}},
	}
}

func jobs() []named {
	return []named{
		{"job", onlyFloor(), crawl{job: 50, proxies: 3}},
		{"job-solo", onlyFloor(), crawl{job: 50, proxies: 3, workers: 1}},
		{"job-mix", onlyFloor(), crawl{job: 50, proxies: 3, answers: atRandom(0.1, 503, 502, 429, 403)}},
		{"job-limit", goal{ratio: floor, mayLose: true, seeds: 41}, crawl{job: 50, proxies: 3, answers: perSecond(0.5).behaviour()}},
		{"job-silent", onlyFloor(), crawl{job: 50, exits: []exit{{}, {}, {}, {silent: true}}}},
	}
}
