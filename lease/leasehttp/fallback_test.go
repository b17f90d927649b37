package leasehttp_test

import (
	"encoding/base64"
	"fmt"
	"maps"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/proxyfleet/fleet/internal/testbed/mocknet"
	"github.com/proxyfleet/fleet/internal/testbed/testenv"
	"github.com/proxyfleet/fleet/lease"
	"github.com/proxyfleet/fleet/lease/leasehttp"
	"github.com/proxyfleet/fleet/secret"
)

// twoLevels is a crawl through twelve ordinary proxies and a fallback proxy, in virtual time. A page takes half a second.
type twoLevels struct {
	t       *testing.T
	rt      http.RoundTripper
	workers int
	header  http.Header // of each answer
	// newHosts puts every tenth page on a new subdomain.
	newHosts bool
	status   atomic.Pointer[func(proxy, path string) int]
	urls     atomic.Int64
	asked    atomic.Int64 // requests through the fallback proxy
}

// eachCrawl runs a test with a static and a rotating fallback proxy, with one worker, eight workers and a session.
func eachCrawl(t *testing.T, test func(*testing.T, *twoLevels)) {
	t.Helper()
	for i := range 6 {
		rotating, workers, session := i >= 3, []int{1, 8, 1}[i%3], []string{"", "", "me"}[i%3]
		t.Run(fmt.Sprintf("rotating=%v,workers=%d,session=%s", rotating, workers, session), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				store, err := lease.NewMemory(lease.Config{})
				testenv.Check(t, err)
				for name := range strings.FieldsSeq("a b c d e f g h i j k l dear") {
					e := lease.Endpoint{Name: name, Scheme: "http", Host: "proxy.test", Port: 3128, User: secret.New(name), Rotating: rotating && name == "dear"}
					store.Set(lease.Candidate{Key: name, Endpoint: e, MaxLeases: 100, Healthy: true, Fallback: name == "dear"})
				}
				c := &twoLevels{t: t, workers: workers}
				c.rt = newTransport(t, leasehttp.Config{Store: store, Session: func(*http.Request) string { return session }, Wait: 30 * time.Second, Base: newPipes(t, c.serve)})
				test(t, c)
			})
		})
	}
}

func (c *twoLevels) serve(w http.ResponseWriter, r *http.Request) {
	login, _ := base64.StdEncoding.DecodeString(strings.TrimPrefix(r.Header.Get("Proxy-Authorization"), "Basic "))
	proxy := strings.TrimSuffix(string(login), ":")
	if proxy == "dear" {
		c.asked.Add(1)
	}
	time.Sleep(500 * time.Millisecond)
	maps.Copy(w.Header(), c.header)
	w.WriteHeader((*c.status.Load())(proxy, r.URL.Path))
}

func (c *twoLevels) nextURL() string {
	n := c.urls.Add(1)
	if c.newHosts {
		return fmt.Sprintf("http://s%d.shop.test/%d", n/10, n)
	}
	return fmt.Sprint("http://shop.test/", n)
}

// crawl returns the pages, the failures, and the requests through the fallback proxy.
func (c *twoLevels) crawl(d time.Duration, status func(proxy, path string) int) (pages, lost, asked int64) {
	c.status.Store(&status)
	var served, failed atomic.Int64
	var workers sync.WaitGroup
	end := time.Now().Add(d)
	for range c.workers {
		workers.Go(func() {
			for time.Now().Before(end) {
				if resp, _, err := get(c.t, c.rt, c.nextURL()); err == nil && resp.StatusCode == http.StatusOK {
					served.Add(1)
				} else {
					failed.Add(1)
					time.Sleep(100 * time.Millisecond)
				}
			}
		})
	}
	workers.Wait()
	c.t.Logf("in %v: %d pages, %d lost, %d requests through the fallback proxy", d, served.Load(), failed.Load(), c.asked.Load())
	return served.Load(), failed.Load(), c.asked.Swap(0)
}

func refusing(status int, refuses func(proxy, path string) bool) func(proxy, path string) int {
	return func(proxy, path string) int {
		if refuses(proxy, path) {
			return status
		}
		return http.StatusOK
	}
}

func noAddress(string, string) bool       { return false }
func cheapAddresses(proxy, _ string) bool { return proxy != "dear" }

func TestCrawlMovesToFallbackAndBack(t *testing.T) {
	testenv.Simulation(t)
	for name, before := range map[string]time.Duration{"banned from the start": 0, "banned later": 20 * time.Second} {
		t.Run(name, func(t *testing.T) {
			eachCrawl(t, func(t *testing.T, c *twoLevels) {
				if _, _, asked := c.crawl(before, refusing(0, noAddress)); asked > 0 {
					t.Error("the fallback proxy serves a site that refuses no address")
				}
				// A session takes five refusals before it moves.
				if pages, lost, _ := c.crawl(2*time.Minute, refusing(http.StatusForbidden, cheapAddresses)); lost > 5 || pages < int64(c.workers)*100 {
					t.Error("the crawl does not go on through the fallback proxy")
				}
				time.Sleep(9 * time.Minute)
				if _, lost, _ := c.crawl(90*time.Second, refusing(0, noAddress)); lost > 0 {
					t.Error("the return loses pages")
				}
				if _, _, asked := c.crawl(10*time.Second, refusing(0, noAddress)); asked > 0 {
					t.Error("the crawl does not return to the ordinary proxies")
				}
			})
		})
	}
}

// limiting returns a site that answers ten requests of each address in a minute, and the others with a status.
func limiting(status int) func(proxy, path string) int {
	var mu sync.Mutex
	var counts mocknet.Counts[string]
	return refusing(status, func(proxy, _ string) bool {
		mu.Lock()
		defer mu.Unlock()
		return !counts.Take(mocknet.Limit{Counting: mocknet.Aligned, N: 10, Period: time.Minute}, proxy, time.Now()).Allowed
	})
}

func TestRateLimitNeverReachesFallback(t *testing.T) {
	testenv.Simulation(t)
	for _, status := range []int{http.StatusTooManyRequests, http.StatusServiceUnavailable} {
		t.Run(http.StatusText(status), func(t *testing.T) {
			eachCrawl(t, func(t *testing.T, c *twoLevels) {
				if pages, _, asked := c.crawl(90*time.Second, limiting(status)); asked > 0 || pages < 10 {
					t.Error("want pages, and no request through the fallback proxy")
				}
			})
		})
	}
}

func TestEndless429MovesToFallback(t *testing.T) {
	testenv.Simulation(t)
	for name, test := range map[string]struct {
		header http.Header
		before time.Duration // for which the site serves all
		moves  bool
	}{
		"bare":                 {moves: true},
		"untested Retry-After": {header: http.Header{"Retry-After": {"3600"}}, moves: true},
		"binding Retry-After":  {header: http.Header{"Retry-After": {"20"}}},
		"spent quota":          {header: http.Header{"X-Ratelimit-Limit": {"10"}, "X-Ratelimit-Remaining": {"0"}, "X-Ratelimit-Reset": {"900"}}},
		"site that has served": {before: 5 * time.Second},
	} {
		t.Run(name, func(t *testing.T) {
			eachCrawl(t, func(t *testing.T, c *twoLevels) {
				c.crawl(test.before, refusing(0, noAddress))
				c.header = test.header
				pages, _, asked := c.crawl(2*time.Minute, refusing(http.StatusTooManyRequests, cheapAddresses))
				if test.moves && pages < int64(c.workers)*100 {
					t.Error("the crawl does not go on through the fallback proxy")
				}
				if !test.moves && asked > 0 {
					t.Error("a rate limit has reached the fallback proxy")
				}
				if test.moves && c.workers == 1 {
					if _, lost, _ := c.crawl(10*time.Minute, refusing(http.StatusTooManyRequests, cheapAddresses)); lost > 0 {
						t.Error("the checks on the regular proxies lose pages")
					}
				}
			})
		})
	}
}

func TestFallbackIsSpared(t *testing.T) {
	testenv.LongSimulation(t)
	everyAddress := func(string, string) bool { return true }
	for name, site := range map[string]struct {
		status   func(proxy, path string) int
		most     int64
		newHosts bool
	}{
		"private pages":             {status: refusing(http.StatusForbidden, func(_, path string) bool { return strings.HasSuffix(path, "7") }), most: 3},
		"client refused everywhere": {status: refusing(http.StatusForbidden, everyAddress), most: 3},
		"429 for every address":     {status: refusing(http.StatusTooManyRequests, everyAddress), most: 3},
		"failing site":              {status: refusing(http.StatusInternalServerError, everyAddress)},
		"three addresses banned":    {status: refusing(http.StatusForbidden, func(proxy, _ string) bool { return proxy <= "c" })},
		"subdomains at a limit":     {newHosts: true},
	} {
		t.Run(name, func(t *testing.T) {
			eachCrawl(t, func(t *testing.T, c *twoLevels) {
				status := site.status
				if site.newHosts { // each crawl needs a limit of its own
					c.newHosts = true
					status = limiting(http.StatusTooManyRequests)
				}
				if _, _, asked := c.crawl(150*time.Second, status); asked > site.most {
					t.Errorf("%d requests through the fallback proxy, want at most %d", asked, site.most)
				}
			})
		})
	}
}
