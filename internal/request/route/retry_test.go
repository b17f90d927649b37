package route_test

import (
	"fmt"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/proxyfleet/fleet/internal/testbed/testenv"
	"github.com/proxyfleet/fleet/lease"
)

// limited is a site that refuses all paths but /open for some time from now. retryAfter may be empty.
func limited(d time.Duration, retryAfter string) http.HandlerFunc {
	end := time.Now().Add(d)
	return func(w http.ResponseWriter, r *http.Request) {
		if time.Now().Before(end) && r.URL.Path != "/open" {
			w.Header().Set("Retry-After", retryAfter)
			w.WriteHeader(http.StatusTooManyRequests)
		}
	}
}

// occupy takes a lease on a proxy, as a client of the lease API, and returns what releases it.
func (f *rig) occupy(name string) (release func()) {
	g, err := f.store.Memory.Acquire(f.Context(), lease.Request{Selector: map[string]string{"name": name}, Target: "shop.test", Wait: time.Minute})
	testenv.Check(f, err)
	return func() { testenv.Check(f, f.store.Release(f.Context(), g.Leases[0].ID)) }
}

func TestRetryWaitsForTheFirstShortCooldown(t *testing.T) {
	eachFront(t, func(f *rig) {
		f.site("a", limited(time.Hour, "3600"))
		f.site("b", limited(2*time.Second, ""))
		f.page(via("b", shop("")), "/open")
		f.seen.Take()
		f.equal("wait", took(func() { f.equal("answer", f.get(shop("")), "200 b") }), "2s")
		f.equal("requests", &f.seen, "a, b, b")
	})
}

func TestRetryDoesNotWaitForLongCooldowns(t *testing.T) {
	for _, names := range []string{"a", "a b"} {
		eachFront(t, func(f *rig) {
			for name := range strings.FieldsSeq(names) {
				f.site(name, limited(time.Hour, "3600"))
			}
			f.page(via(names[len(names)-1:], shop("")), "/open")
			testenv.Check(f, f.store.SetTargets([]lease.Rule{{Name: "shop.test", Rate: 1}})) // which hides the cooldowns for a second
			waited := took(func() { f.equal("answer", f.get(shop("")), "429 "+names[len(names)-1:]) })
			f.equal(fmt.Sprint("a wait of ", waited, " is short"), waited <= 2*time.Second, true)
		})
	}
}

func TestSessionWaitsOutRateLimit(t *testing.T) {
	for _, test := range []struct {
		lasts            time.Duration
		retryAfter, want string
	}{
		{time.Second, "1", "200 a"},
		{time.Second, "", "200 a"},
		{45 * time.Second, "45", "200 a"}, // longer than one call of the store
		{time.Hour, "25", "429 a"},        // the third one is beyond the rest of the wait
	} {
		eachFront(t, func(f *rig) {
			f.site("a", limited(test.lasts, test.retryAfter), oneLease)
			f.working("b")
			f.equal("answer", f.send(shop("s"), http.MethodGet, "/", cookie), test.want)
			f.equal("the site has seen another proxy", strings.Contains(f.seen.String(), "b"), false)
			advance(2 * time.Minute)
			f.equal("the next answer", f.send(shop("s"), http.MethodGet, "/", cookie), test.want)
		})
	}
}

// One refusal may be that of its URL, so it moves no session.
// The Retry-After may be that of the URLs, so the session stays until three early trials have failed.
func TestSessionLeavesLongRateLimit(t *testing.T) {
	for _, pagesBefore := range []int{1, 16} {
		eachFront(t, func(f *rig) {
			var requests atomic.Int32
			f.site("a", func(w http.ResponseWriter, r *http.Request) {
				if int(requests.Add(1)) > pagesBefore {
					limited(time.Hour, "3600")(w, r)
				}
			})
			f.working("b")
			for range pagesBefore {
				f.get(shop("s"))
			}
			f.equal("the first answer", f.page(shop("s"), "/first"), "429 a")
			waited := took(func() {
				for i := 0; i < 12 && f.page(shop("s"), "/", i) != "200 b"; i++ {
				}
			})
			f.equal(fmt.Sprint("it moves after ", waited), 25*time.Second < waited && waited < 75*time.Second, true)
			f.equal("a later answer", f.get(shop("s")), "200 b")
			f.equal("the first URL", f.page(shop("s"), "/first"), "200 b")
		})
	}
}

func TestRateLimitMovesSessionUnderFixedPace(t *testing.T) {
	eachFront(t, func(f *rig) {
		f.fixPace()
		f.site("a", limited(time.Hour, "3600"))
		f.working("b")
		f.equal("answer", f.get(shop("s")), "200 b")
		f.equal("the next answer", f.get(shop("s")), "200 b")
		f.equal("faults", &f.store.Faults, "a rate_limited shop.test")
	})
}

func TestRetryAfterIsNotRepeatedBeforeFirstPage(t *testing.T) {
	eachFront(t, func(f *rig) {
		f.site("a", limited(time.Hour, "30"))
		f.site("b", limited(time.Hour, "30"))
		f.equal("answer", f.get(shop("")), "429 a")
		f.equal("requests", &f.seen, "a")
	})
}

func TestRetryAfterHoldsForItsURLOnly(t *testing.T) {
	eachFront(t, func(f *rig) {
		f.site("a", limited(time.Hour, "300"))
		f.site("b", limited(time.Hour, "300"))
		f.page(shop(""), "/open")
		f.equal("answer", f.get(shop("")), "429 a")
		f.seen.Take()
		f.equal("wait", took(func() {
			f.equal("the same URL", f.get(shop("")), "fleet")
			f.page(shop(""), "/open")
			f.page(shop(""), "/open")
		}), "0s")
		f.equal("requests", len(f.seen.Take()), 2)
		f.equal("faults", &f.store.Faults, "")
		advance(300 * time.Second)
		f.equal("after that time", f.get(shop(""))[:3], "429")
	})
}

func TestRequestThatIsNotRepeatedLeavesSessionInPlace(t *testing.T) {
	eachFront(t, func(f *rig) {
		f.site("a", limited(time.Second, "5"))
		f.working("b")
		f.equal("answer", f.send(shop("s"), http.MethodPost, "/"), "429 a")
		f.equal("wait", took(func() { f.equal("the next answer", f.send(shop("s"), http.MethodGet, "/", cookie), "200 a") }), "5s")
		f.equal("cooldowns", len(f.store.ListCooldowns(lease.CooldownFilter{})), 0)
	})
}

func TestSessionWaitsOutRateLimitOfAnotherClient(t *testing.T) {
	eachFront(t, func(f *rig) {
		f.working("a", "b")
		f.get(shop("s"))
		f.reportOn("a", lease.Report{Outcome: lease.RateLimited, Detected: true, RetryAfter: 20 * time.Second})
		advance(10 * time.Second) // a kept lease learns of the pace when it is renewed
		f.equal("wait", took(func() { f.equal("answer", f.get(shop("s")), "200 a") }), "10s")
		f.equal("cooldowns after its success", len(f.store.ListCooldowns(lease.CooldownFilter{})), 0)
	})
}

func TestSessionDoesNotWaitForAnotherTrial(t *testing.T) {
	eachFront(t, func(f *rig) {
		f.working("a", "b")
		f.get(shop("s"))
		f.reportOn("a", lease.Report{Outcome: lease.RateLimited, Detected: true, RetryAfter: 5 * time.Second})
		advance(10 * time.Second) // a kept lease learns of the pace when it is renewed
		defer f.occupy("a")()
		interval := f.store.Paces()[0].Interval
		waited := took(func() { f.equal("answer", f.get(shop("s")), "200 a") })
		f.equal(fmt.Sprint("a wait of ", waited, " is that of the pace, ", interval), (waited-interval).Abs() < time.Second, true)
	})
}

func TestExplicitReportsMoveSession(t *testing.T) {
	for _, outcome := range []lease.Outcome{lease.RateLimited, lease.Banned} {
		eachFront(t, func(f *rig) {
			f.working("a", "b")
			f.get(shop("s"))
			advance(2 * time.Minute)
			f.reportOn("a", lease.Report{Outcome: outcome, RetryAfter: 5 * time.Second})
			f.equal("wait", took(func() { f.equal("answer", f.get(shop("s")), "200 b") }), "0s")
		})
	}
}

func TestSessionWaitsForRoomOnItsProxy(t *testing.T) {
	for _, test := range []struct {
		after   time.Duration
		unwell  bool // instead of free
		outcome string
	}{{5 * time.Second, false, "200 a after 5s"}, {5 * time.Second, true, "200 b after 5s"}, {time.Minute, false, "200 b after 15s"}} {
		eachFront(t, func(f *rig) {
			f.narrow("a", "b")
			f.get(shop("s"))
			advance(2 * time.Minute)
			release := f.occupy("a")
			defer release()
			change := release
			if test.unwell {
				change = func() { f.proxy("a", nil, func(c *lease.Candidate) { c.Healthy = false }) }
			}
			defer time.AfterFunc(test.after, change).Stop()
			var answer string
			waited := took(func() { answer = f.get(shop("s")) })
			f.equal("outcome", fmt.Sprint(answer, " after ", waited), test.outcome)
		})
	}
}

func TestRetryWaitsForPacedProxyRatherThanBannedOnes(t *testing.T) {
	eachFront(t, func(f *rig) {
		var banned atomic.Bool
		testenv.Check(f, f.store.SetTargets([]lease.Rule{{Name: "shop.test", Interval: 2 * time.Second}}))
		f.working("a", "b")
		for i := range 8 {
			f.site(fmt.Sprint("x", i), func(w http.ResponseWriter, _ *http.Request) {
				if banned.Load() {
					w.WriteHeader(http.StatusForbidden)
				}
			})
		}
		f.crawl(10 * time.Second)
		banned.Store(true)
		f.crawl(10 * time.Second)
		lost := 0
		for i := range 100 {
			if f.page(shop(""), "/", i)[:3] != "200" {
				lost++
			}
		}
		f.equal("lost pages", lost, 0)
	})
}

// Refusals that are reported without a comparison may be those of the URL, and each attempt costs a proxy or money.
func TestUncomparedRefusalsUseUpRetries(t *testing.T) {
	for name, test := range map[string]struct {
		status int
		setUp  func(f *rig, site http.HandlerFunc)
	}{
		"fixed pace": {http.StatusTooManyRequests, func(f *rig, site http.HandlerFunc) {
			f.fixPace()
			for i := range 12 {
				f.site(fmt.Sprint("p", i), site)
			}
		}},
		"rotating proxy": {http.StatusTooManyRequests, func(f *rig, site http.HandlerFunc) { f.vendor(site) }},
		"rotating proxy with an interval": {http.StatusServiceUnavailable, func(f *rig, site http.HandlerFunc) {
			testenv.Check(f, f.store.SetTargets([]lease.Rule{{Name: "shop.test", Interval: time.Second}}))
			f.vendor(site)
		}},
	} {
		t.Run(name, func(t *testing.T) {
			eachFront(t, func(f *rig) {
				var refused atomic.Int32
				test.setUp(f, func(w http.ResponseWriter, r *http.Request) {
					if r.URL.Path == "/bad" {
						refused.Add(1)
						w.WriteHeader(test.status)
					}
				})
				f.page(shop(""), "/good")
				f.page(shop(""), "/bad")
				f.equal("attempts", refused.Load(), 4)
			})
		})
	}
}
