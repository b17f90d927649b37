package yield

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/proxyfleet/fleet/internal/testbed/mocknet"
	"github.com/proxyfleet/fleet/internal/testbed/testenv"
)

// A strict limit keeps all workers waiting. That is no reason to fail their requests, whatever else the client fetches.
func TestLimitedSiteLosesNoPage(t *testing.T) {
	testenv.Simulation(t)
	economize(t)
	runNamed(t, strictLimits())
}

func strictLimits() []named {
	bucket := limit{kind: mocknet.Bucket, n: 4, period: seconds(20)}
	window := perWindow(10, 60).with(func(l *limit) { l.refusal = refuse(503) })
	at := func(l limit, url func(int) (string, string)) crawl {
		return crawl{answers: firstOf(images, l.behaviour()), url: url, workers: 12, timeout: 120, length: 120}
	}
	return []named{
		{"folders", atLeast(floor), at(bucket, inFolders(shopPage, 12))},
		{"folders-gateway", atLeast(floor), at(bucket, inFolders(shopPage, 12)).with(func(c *crawl) { c.gateway = true })},
		// Round-robin gets more images, because it gives pages up.
		{"folders-cdn", atLeast(0.5), at(bucket, withImages(inFolders(shopPage, 12), 0.5, "cdn.test"))},
		{"window-cdn", atLeast(0.5), at(window, withImages(shopPage, 0.5, "cdn.test"))},
	}
}

// Clients such as curl -Z and aiohttp send dozens of requests at a time, and retry nothing. All buckets are then empty before there is a pace.
func TestBurstAtLimitLosesNoPage(t *testing.T) {
	testenv.Simulation(t)
	economize(t)
	runNamed(t, bursts())
}

func bursts() (all []named) {
	near := slices.Repeat([]exit{{trip: 20 * time.Millisecond}}, 12)
	burst := func(l limit, status, workers int) crawl {
		l.refusal = refuse(status).after(time.Millisecond)
		return crawl{
			answers: l.behaviour(), url: inFolders(shopPage, 30), exits: near, think: 30 * time.Millisecond,
			workers: workers, once: true, job: 200, timeout: 300, length: 600,
		}
	}
	strict, mild := limit{kind: mocknet.Bucket, n: 4, period: seconds(20)}, limit{kind: mocknet.Bucket, n: 6, period: seconds(6)}
	for _, workers := range []int{1, 8, 50, 100} {
		for name, c := range map[string]crawl{"429": burst(strict, 429, workers), "503": burst(strict, 503, workers), "mild": burst(mild, 503, workers)} {
			all = append(all, named{fmt.Sprintf("burst-%s-w%d", name, workers), goal{percent: 98, allowed: c.job, mayLose: true}, c})
		}
	}
	bad := badURLs(0.2, 1, refuse(503))
	all = append(all, named{"burst-bad-urls-w100", goal{percent: 70, allowed: 800, mayLose: true}, crawl{
		answers: firstOf(perSecond(1).behaviour(), bad.answers), hopeless: bad.hopeless, proxies: 5,
		workers: 100, once: true, job: 1000, timeout: 300, length: 600,
	}})
	// Each queue is shorter than the two minutes that a request may wait.
	for _, size := range []struct{ workers, proxies, refusals int }{{4, 5, 30}, {8, 5, 100}, {16, 5, 120}, {200, 5, 0}, {400, 5, 0}, {1000, 12, 0}} {
		all = append(all, named{fmt.Sprint("burst-small-w", size.workers), goal{percent: 100, allowed: 1000, refusals: size.refusals}, crawl{
			answers: perSecond(1).refusedBy(refuse(429).after(80 * time.Millisecond)).behaviour(), exits: near[:size.proxies], think: 80 * time.Millisecond,
			workers: size.workers, once: true, job: 1000, timeout: 300, length: 600,
		}})
	}
	return all
}

// The timing of a burst decides what the fleet sees first, so each of these crawls has another. With a slow site, all refusals come before
// the first page.
func TestBurstAtLimitLosesFewPages(t *testing.T) {
	testenv.LongSimulation(t)
	economize(t)
	l := limit{kind: mocknet.Bucket, n: 4, period: seconds(20), refusal: refuse(429).after(time.Millisecond)}
	lost := 0
	for i := range 240 {
		c := crawl{
			answers: l.behaviour(), url: inFolders(shopPage, 30), exits: slices.Repeat([]exit{{trip: time.Duration(1+i%5*7) * time.Millisecond}}, 12),
			think: time.Duration(1+i*2/5) * time.Millisecond, workers: []int{16, 50, 100}[i%3], once: true, job: 185, timeout: 300, length: 600, seed: i + 1,
		}
		if i%2 == 1 { // the quick proxies reach their limits first
			random := rand.New(rand.NewPCG(uint64(i), 0))
			for j := range c.exits {
				c.exits[j].trip = time.Duration(1+random.IntN(10+i*2/5)) * time.Millisecond
			}
			c.think /= 3
		}
		lost += runAlone(t, c).lost
	}
	t.Logf("240 crawls of 185 pages lose %d", lost)
	if lost > 80 {
		t.Errorf("%d pages are lost, want at most 80", lost)
	}
}

// A crawl reaches a limit in one folder, and goes on in others while the pace is learned. The timing decides how far off the first
// paces are, so each crawl has another.
func TestLimitAcrossFoldersLosesFewPages(t *testing.T) {
	testenv.LongSimulation(t)
	economize(t)
	l := limit{kind: mocknet.Bucket, n: 4, period: seconds(20), refusal: refuse(429).after(50 * time.Millisecond)}
	folders := slices.Concat(slices.Repeat([]string{"api"}, 60), slices.Repeat([]string{"guide"}, 12), slices.Repeat([]string{"faq"}, 12))
	url := func(n int) (host, path string) {
		host, _ = shopPage(n)
		if n < len(folders) {
			return host, fmt.Sprintf("/%s/%d", folders[n], n)
		}
		return host, fmt.Sprint("/library/", n)
	}
	lost, worst := 0, 0
	for i := 150; i < 210; i++ {
		c := crawl{
			answers: l.behaviour(), url: url, exits: slices.Repeat([]exit{{trip: time.Duration(1+i%5*3) * time.Millisecond}}, 12),
			think: time.Duration(30+i/5) * time.Millisecond, workers: 4 + i%4*4, once: true, job: 130, timeout: 120, length: 300, gateway: true, seed: 1,
		}
		got := runAlone(t, c)
		lost += got.lost
		worst = max(worst, got.lost)
	}
	t.Logf("60 crawls of 130 pages lose %d, the worst one %d", lost, worst)
	if lost > 60 {
		t.Errorf("%d pages are lost, want at most 60", lost)
	}
}
