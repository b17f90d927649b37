package leasehttp_test

import (
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/proxyfleet/fleet/internal/testbed/mocknet"
	"github.com/proxyfleet/fleet/internal/testbed/testenv"
	"github.com/proxyfleet/fleet/lease"
	"github.com/proxyfleet/fleet/lease/leasehttp"
)

// captchaSite says when a site sends a CAPTCHA with status 200.
type captchaSite struct {
	banned  bool // to the first proxy
	private bool // for a tenth of the URLs
	limit   mocknet.Limit
	session string
}

// crawl returns the counts of a minute, in which a crawler tries each URL up to three times.
func (s captchaSite) crawl(t *testing.T) (pages, captchas int) {
	synctest.Test(t, func(t *testing.T) {
		var mu sync.Mutex
		var counts mocknet.Counts[int]
		network, store := mocknet.InMemory(t), newStore(t, nil)
		for i := range 5 {
			host := fmt.Sprint("192.0.2.", i)
			store.set(host, lease.Endpoint{Name: host, Scheme: "http", Host: host, Port: 3128})
			network.Serve(network.Listen(host+":3128"), func(w http.ResponseWriter, r *http.Request) {
				time.Sleep(400 * time.Millisecond)
				mu.Lock()
				defer mu.Unlock()
				allowed := counts.Take(s.limit, i, time.Now()).Allowed
				if !allowed || (s.banned && i == 0) || (s.private && strings.HasSuffix(r.URL.Path, "7")) {
					captchas++
					io.WriteString(w, "captcha")
					return
				}
				pages++
			})
		}
		rt := newTransport(t, leasehttp.Config{Store: store, Base: &http.Transport{DialContext: network.DialOwn}, Wait: time.Minute,
			Session: func(*http.Request) string { return s.session }})
		var workers sync.WaitGroup
		end := time.Now().Add(time.Minute)
		for worker := range uint64(4) {
			workers.Go(func() {
				for random := rand.New(rand.NewPCG(worker, 1)); time.Now().Before(end); {
					url := fmt.Sprint(page, random.Int())
					for range 3 {
						resp, body, _ := get(t, rt, url)
						time.Sleep(time.Duration(1 + random.Int64N(int64(50*time.Millisecond)))) // it parses
						if body != "captcha" {
							break
						}
						testenv.Check(t, leasehttp.ReportBlocked(resp))
					}
				}
			})
		}
		workers.Wait()
	})
	return pages, captchas
}

// The crawler has time for about 570 requests.
func TestReportedPagesAreCompared(t *testing.T) {
	testenv.Simulation(t)
	for name, test := range map[string]struct {
		site            captchaSite
		pages, captchas int
	}{
		"a banned proxy":   {captchaSite{banned: true}, 300, 20},
		"private URLs":     {captchaSite{private: true}, 370, 200},
		"a limit":          {captchaSite{limit: mocknet.Every(time.Second, 5, mocknet.Bucket)}, 220, 40},
		"a banned session": {captchaSite{banned: true, session: "me"}, 500, 10},
	} {
		pages, captchas := test.site.crawl(t)
		t.Logf("%s: %d pages and %d CAPTCHAs", name, pages, captchas)
		if pages < test.pages || captchas > test.captchas {
			t.Errorf("want at least %d and at most %d", test.pages, test.captchas)
		}
	}
}

func TestReportOfAForeignResponseFails(t *testing.T) {
	for _, resp := range []*http.Response{nil, {}, {Request: &http.Request{}}} {
		if leasehttp.ReportBlocked(resp) == nil {
			t.Errorf("no error for %v", resp)
		}
	}
}
