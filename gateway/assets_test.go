package gateway_test

import (
	"cmp"
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"golang.org/x/time/rate"

	"github.com/proxyfleet/fleet/gateway"
	"github.com/proxyfleet/fleet/internal/testbed/testenv"
	"github.com/proxyfleet/fleet/lease"
	"github.com/proxyfleet/fleet/traffic"
)

// assets is what makes the assets of a page known as such.
type assets struct {
	count             int
	path, contentType string
	header            []string
}

// crawl gets 40 pages with their assets from a site that limits only the pages. It returns the counts, and the wait of the assets.
func (a assets) crawl(t *testing.T) (total traffic.Counts, waited time.Duration) {
	var o observer
	virtual(t, func(f *fixture) {
		for _, name := range []string{"a", "b", "c"} {
			limiter := rate.NewLimiter(rate.Every(5*time.Second), 3)
			f.proxy(name, f.relayTo(func(w http.ResponseWriter, r *http.Request) {
				if !strings.HasPrefix(r.URL.Path, "/p/") {
					w.Header().Set("Content-Type", a.contentType)
				} else if !limiter.Allow() {
					w.WriteHeader(http.StatusTooManyRequests)
				}
			}))
		}
		if a.count > 0 { // Until its type is known, an asset takes a turn among the pages.
			f.ask("", "GET http://shop.test"+fmt.Sprintf(a.path, 1000), a.header...)
		}
		for page := range 40 {
			f.ask("", fmt.Sprint(get, "p/", page))
			for i := range a.count {
				waited += took(func() { f.ask("", "GET http://shop.test"+fmt.Sprintf(a.path, a.count*page+i), a.header...) })
			}
		}
		f.stop()
		total = o.ledger.Summary().Total
	}, o.observe)
	return total, waited
}

func TestAssetsNeitherWaitForThePaceOfPagesNorHideIt(t *testing.T) {
	alone, _ := assets{}.crawl(t)
	for name, a := range map[string]assets{
		"by Sec-Fetch-Dest":         {10, "/a/%d", "", []string{"Sec-Fetch-Dest: image"}},
		"by type":                   {10, "/a/%d", "image/webp", nil},
		"with a pasted destination": {10, "/%d.css", "", []string{"Sec-Fetch-Dest: document"}},
		"by extension":              {10, "/%d.css", "", nil},
	} {
		if got, waited := a.crawl(t); waited > 0 || got.Assets != 401 || got.Pages() < alone.Pages()-1 {
			t.Errorf("%s: %d assets have waited %v; got %d pages, and %d without assets", name, got.Assets, waited, got.Pages(), alone.Pages())
		}
	}
}

func TestRuleSelectsTheProxiesOfItsSite(t *testing.T) {
	eachKind(t, func(f *fixture, request string) {
		f.working("a", "b", "c")
		f.store.SetTargets([]lease.Rule{{Name: "shop.test", Selector: "name=c"}})
		other := strings.Replace(request, "shop.test", "news.test", 1)
		f.equal("another site", f.ask("session=s", other), "200 a")
		for _, user := range []string{"", "session=s", "name=c", "attr.wait=c"} {
			f.equal("proxy for "+user, f.ask(user, request), "200 c")
		}
		f.equal("narrowed to none", f.ask("attr.wait=a", request), 503)
		f.equal("a contradiction", f.ask("name=a", request), 400)
	})
}

func TestAccessLogHasURLsOnlyIfAsked(t *testing.T) {
	for _, asked := range []bool{false, true} {
		var o observer
		virtual(t, func(f *fixture) {
			f.ask("", "GET http://me:hidden@shop.test/a?b=1")
			f.stop()
			f.equal("the URL is logged", strings.Contains(o.lines.String(), `"url":"http://shop.test/a?b=1"`), asked)
			f.equal("the path is logged", strings.Contains(o.lines.String(), "/a"), asked)
		}, o.observe, func(c *gateway.Config) { c.LogURLs = asked })
	}
}

// imageWait crawls pages with ten images each, at a site that limits its pages. It returns for how long the images of the last 20 pages have
// waited. refuses decides on each image, by its proxy and its number.
func imageWait(t *testing.T, imageHost string, refuses func(proxy string, number int) bool) (waited time.Duration) {
	virtual(t, func(f *fixture) {
		images := 0
		for _, name := range []string{"a", "b", "c"} {
			limiter := rate.NewLimiter(rate.Every(5*time.Second), 3)
			f.proxy(name, f.relayTo(func(w http.ResponseWriter, r *http.Request) {
				isImage := strings.HasPrefix(r.URL.Path, "/a/")
				if isImage {
					images++
				}
				if (isImage && refuses(name, images)) || (!isImage && !limiter.Allow()) {
					w.WriteHeader(http.StatusTooManyRequests)
				}
			}))
		}
		for page := range 40 {
			f.ask("", fmt.Sprint(get, "p/", page))
			if page == 20 {
				waited = 0
			}
			for i := range 10 {
				waited += took(func() { f.ask("", fmt.Sprint("GET http://", imageHost, "/a/", 10*page+i), "Sec-Fetch-Dest: image") })
			}
		}
	})
	return waited
}

// At the pace of the pages, 200 images would wait for over five minutes.
func TestAssetsKeepTheirPaceWithoutTheLimitOfThePages(t *testing.T) {
	testenv.Simulation(t)
	for _, first := range []int{3, 50, 88, 95, 150} {
		if waited := imageWait(t, "shop.test", func(_ string, n int) bool { return n%100 == first%100 && n >= first }); waited > 0 {
			t.Errorf("after a chance refusal of image %d, the images have waited %v", first, waited)
		}
	}
	limiters := map[string]*rate.Limiter{}
	waited := imageWait(t, "cdn.shop.test", func(proxy string, _ int) bool {
		limiters[proxy] = cmp.Or(limiters[proxy], rate.NewLimiter(2, 10))
		return !limiters[proxy].Allow()
	})
	if waited > 2*time.Minute {
		t.Errorf("at a CDN with a limit of its own, the images have waited %v", waited)
	}
}
