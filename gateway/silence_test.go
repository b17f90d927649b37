package gateway_test

import (
	"fmt"
	"io"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/proxyfleet/fleet/internal/pause"
	"github.com/proxyfleet/fleet/lease"
)

const post = "POST http://shop.test/"

// inTurn returns a site that gives its requests one answer after the other, and then the last. It counts them.
func inTurn(requests *atomic.Int32, answers ...http.HandlerFunc) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) { answers[min(int(requests.Add(1)), len(answers))-1](w, r) }
}

func after(d time.Duration, h http.HandlerFunc) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		if pause.For(r.Context(), d) {
			h(w, r)
		}
	}
}

// timed returns the answer to a request and its time, such as "200 a in 30s".
func (f *fixture) timed(user, request string, headers ...string) string {
	var c *conn
	d := took(func() { c = f.ask(user, request, headers...) })
	return fmt.Sprint(c, " in ", d)
}

func TestSilentGETGetsOneCopy(t *testing.T) {
	for name, c := range map[string]struct {
		user    string
		proxies string
		option  func(*lease.Candidate)
		want    string
	}{
		"another proxy":          {"", "a b", func(*lease.Candidate) {}, "200 b in 30s"},
		"the only proxy":         {"", "a", func(*lease.Candidate) {}, "200 a in 30s"},
		"the only lease":         {"", "a", oneLease, "200 a in 32s"},
		"the proxy of a session": {"session=s", "a b", oneLease, "200 a in 30s"},
	} {
		virtual(t, func(f *fixture) {
			var requests atomic.Int32
			for proxy := range strings.FieldsSeq(c.proxies) {
				f.proxy(proxy, f.relayTo(inTurn(&requests, silent, text("page"))), c.option)
			}
			f.equal(name, f.timed(c.user, get+"item?id=1", "Cookie: id=1"), c.want)
			f.equal("requests", requests.Load(), 2)
		})
	}
}

// A request that could be hedged has nowhere else to go, and so must still get its copy.
func TestLateGETAtTheOnlyProxyGetsItsCopy(t *testing.T) {
	virtual(t, func(f *fixture) {
		var requests atomic.Int32
		f.proxy("a", f.relayTo(text("page")))
		for range 16 {
			f.ask("", get)
		}
		f.proxy("a", f.relayTo(inTurn(&requests, silent, text("page"))))
		f.equal("answer", f.timed("", get+"item"), "200 a in 30s")
	})
}

func TestCopyTakesNoIdleConnection(t *testing.T) {
	eachVersionVirtually(t, func(v visitor) {
		var connections, stale atomic.Int32
		v.proxy("a", func(w http.ResponseWriter, r *http.Request) {
			number := connections.Add(1)
			v.relayTo(after(time.Second, func(w http.ResponseWriter, r *http.Request) {
				if number <= stale.Load() {
					silent(w, r)
				}
			}))(w, r)
		})
		done := make(chan struct{})
		for range 3 {
			go func() {
				v.read(v.Get(shop + "?warm"))
				done <- struct{}{}
			}()
		}
		for range 3 {
			<-done
		}
		stale.Store(connections.Load())
		for _, want := range []string{"31s", "1s"} {
			v.equal("time", took(func() { v.equal("status", v.read(v.Get(shop+"?id=1")).resp.StatusCode, 200) }), want)
		}
		v.equal("reports", &v.store.Faults, "")
	})
}

func TestCopyGivesNoWorseAnswer(t *testing.T) {
	abort := func(http.ResponseWriter, *http.Request) { panic(http.ErrAbortHandler) }
	for _, user := range []string{"", "session=s"} {
		for _, c := range []struct {
			report time.Duration
			copy   http.HandlerFunc
		}{
			{55 * time.Second, status(403)}, {55 * time.Second, status(404)}, {55 * time.Second, status(500)},
			{55 * time.Second, http.RedirectHandler("/busy", http.StatusFound).ServeHTTP},
			{5 * time.Minute, status(409)}, {5 * time.Minute, status(429)}, {5 * time.Minute, status(503)}, {5 * time.Minute, abort},
		} {
			virtual(t, func(f *fixture) {
				site := inTurn(new(atomic.Int32), after(c.report, text("report")), c.copy)
				f.proxy("a", f.relayTo(site))
				f.proxy("b", f.relayTo(site))
				f.equal("answer", f.timed(user, get+"report?id=1"), fmt.Sprint("200 a in ", c.report))
			})
		}
	}
}

func TestDeadConnectionDoesNotHoldBackTheAnswerToItsCopy(t *testing.T) {
	virtual(t, func(f *fixture) {
		f.proxy("a", f.relayTo(inTurn(new(atomic.Int32), silent, status(404))))
		f.equal("answer", f.timed("", get+"item?id=1"), "404 a in 1m0s")
	})
}

func TestProxyThatTurnsTheCopyDownKeepsTheReport(t *testing.T) {
	for _, user := range []string{"", "session=s"} {
		virtual(t, func(f *fixture) {
			f.proxy("a", inTurn(new(atomic.Int32), after(90*time.Second, text("report")), func(w http.ResponseWriter, _ *http.Request) {
				w.Header().Set("X-Squid-Error", "ERR_ACCESS_DENIED 0")
				w.WriteHeader(http.StatusServiceUnavailable)
			}))
			f.equal("answer", f.timed(user, get+"report?id=1"), "200 a in 1m30s")
		})
	}
}

func TestRepeatNoneGetsNoCopy(t *testing.T) {
	virtual(t, func(f *fixture) {
		requests := f.slowSite(2 * time.Minute)
		f.equal("rule", f.store.SetTargets([]lease.Rule{{Name: "shop.test", Repeat: lease.RepeatNone}}), nil)
		f.equal("page", f.ask("", get+"next?cursor=1").body, "report")
		f.equal("requests", requests.Load(), 1)
	})
}

func TestSiteThatIsAlwaysSlowGetsNoMoreCopies(t *testing.T) {
	virtual(t, func(f *fixture) {
		requests := f.slowSite(50 * time.Second)
		for i := range 8 {
			f.ask("", fmt.Sprint(get, "report?id=", i))
		}
		requests.Store(0)
		for i := range 8 {
			f.equal("page", f.ask("", fmt.Sprint(get, "report/", i)).body, "report")
		}
		f.equal("requests", requests.Load(), 8)
		f.equal("reports", &f.store.Faults, "")
	})
}

func TestSilentProxyEndsItsAttempts(t *testing.T) {
	for _, c := range []struct{ user, request, want string }{
		{"", post, "504 a in 35s"}, {"session=s", post, "504 a in 35s"}, {"session=s", get, "504 a in 35s"},
	} {
		virtual(t, func(f *fixture) {
			f.proxy("a", silent)
			f.working("b")
			f.equal(fmt.Sprint(c.user, " ", c.request), f.timed(c.user, c.request), c.want)
			f.equal("requests through another proxy", strings.Count(f.seen.String(), "b "), 0)
		})
	}
}

func TestSilentProxyEndsABody(t *testing.T) {
	virtual(t, func(f *fixture) {
		f.proxy("a", inTurn(new(atomic.Int32), func(w http.ResponseWriter, r *http.Request) {
			io.WriteString(w, "x")
			http.NewResponseController(w).Flush()
			silent(w, r)
		}, silent))
		c := f.open()
		io.WriteString(c, head("", get))
		resp := must(http.ReadResponse(c.in, nil))
		defer resp.Body.Close()
		f.equal("time", took(func() {
			_, err := io.ReadAll(resp.Body)
			f.equal("error", err, io.ErrUnexpectedEOF)
		}), "35s")
	})
}

func TestSlowPOSTOutlastsItsChecks(t *testing.T) {
	for name, c := range map[string]struct {
		checks []http.HandlerFunc
		option func(*lease.Candidate)
	}{
		"refused":           {[]http.HandlerFunc{status(403)}, func(*lease.Candidate) {}},
		"slow":              {[]http.HandlerFunc{after(8*time.Second, status(200))}, func(*lease.Candidate) {}},
		"queued at a limit": {[]http.HandlerFunc{silent}, func(c *lease.Candidate) { c.Endpoint.MaxConnections = 1 }},
		"some dead exits":   {[]http.HandlerFunc{silent, silent, status(200)}, func(c *lease.Candidate) { c.Endpoint.Rotating = true }},
	} {
		virtual(t, func(f *fixture) {
			answers := append([]http.HandlerFunc{after(3*time.Minute, text("done"))}, c.checks...)
			f.proxy("a", inTurn(new(atomic.Int32), answers...), c.option)
			f.equal(name, f.timed("", post), "200 a in 3m0s")
			f.equal("POSTs", strings.Count(f.seen.String(), "POST"), 1)
		})
	}
}

func TestLongPollThatGivesWayToItsCopy(t *testing.T) {
	virtual(t, func(f *fixture) {
		f.proxy("a", f.relayTo(inTurn(new(atomic.Int32), after(31*time.Second, status(409)), after(50*time.Second, text("news")))))
		f.equal("answer", f.timed("", get+"updates?timeout=50"), "200 a in 1m20s")
	})
}

func TestAbandonedLongPollsMoveNoSession(t *testing.T) {
	virtual(t, func(f *fixture) {
		f.proxy("a", f.relayTo(silent))
		f.working("b")
		for range 4 {
			c := f.open()
			go io.WriteString(c, head("session=s", get+"poll", "Cookie: id=1"))
			advance(34 * time.Second)
			c.Close()
			advance(time.Second)
		}
		f.equal("requests through another proxy", strings.Count(f.seen.String(), "b "), 0)
	})
}

func TestCopyAndChecksDoNotFillAProxyThatQueues(t *testing.T) {
	eachVersionVirtually(t, func(v visitor) {
		places, relay := make(chan struct{}, 2), v.relayTo(after(3*time.Minute, text("report")))
		v.proxy("a", inTurn(new(atomic.Int32), relay, status(200), func(w http.ResponseWriter, r *http.Request) {
			if len(places) > 0 { // the copy has the last place
				silent(w, r)
				return
			}
			places <- struct{}{}
			relay(w, r)
		}))
		v.equal("page", v.read(v.Get(shop+"report?id=1")).body, "report")
	})
}
