package route_test

import (
	"fmt"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/proxyfleet/fleet/internal/pause"
	"github.com/proxyfleet/fleet/internal/request/route"
	"github.com/proxyfleet/fleet/internal/testbed/testenv"
	"github.com/proxyfleet/fleet/lease"
)

// accustom makes the usual time of the target known.
func (f *rig) accustom(r route.Request) {
	for range 16 {
		f.get(r)
	}
}

func TestFailedLateAttemptsDoNotWaitForEachOther(t *testing.T) {
	eachFront(t, func(f *rig) {
		var failures atomic.Int32
		site := func(_ http.ResponseWriter, r *http.Request) {
			if failures.Add(-1) >= 0 {
				pause.For(r.Context(), 3*time.Second)
				panic(http.ErrAbortHandler)
			}
		}
		f.site("a", site, oneLease)
		f.site("b", site, oneLease)
		f.accustom(shop(""))
		f.CloseIdleConnections()
		failures.Store(2)
		var clients sync.WaitGroup
		waited := took(func() {
			for i := range 2 {
				clients.Go(func() { f.equal("status", f.send(shop(""), http.MethodGet, fmt.Sprint("/", i))[:3], "200") })
			}
			clients.Wait()
		})
		f.equal("wait", waited, "3s")
	})
}

// slowSite takes 15 seconds for the paths that begin with /slow, and counts their requests.
func slowSite(requests *atomic.Int32) http.HandlerFunc {
	return func(_ http.ResponseWriter, r *http.Request) {
		if strings.HasPrefix(r.URL.Path, "/slow") {
			requests.Add(1)
			pause.For(r.Context(), 15*time.Second)
		}
	}
}

func TestLateRequestOfSessionIsNotRepeatedWithoutCause(t *testing.T) {
	for _, kind := range []func(*lease.Candidate){oneLease, rotating} {
		eachFront(t, func(f *rig) {
			var requests atomic.Int32
			f.site("a", slowSite(&requests), kind)
			f.site("b", slowSite(&requests), kind)
			f.accustom(shop("s"))
			f.equal("answer", f.send(shop("s"), http.MethodGet, "/slow"), "200 a")
			f.equal("requests", requests.Load(), 1)
		})
	}
}

func TestLateAnswerComesFromTheNextProxyOfItsSession(t *testing.T) {
	for _, pace := range []lease.Pace{lease.PaceAuto, lease.PaceFixed} {
		eachFront(t, func(f *rig) {
			testenv.Check(f, f.store.SetTargets([]lease.Rule{{Name: "shop.test", Pace: pace}}))
			f.site("a", slowSite(new(atomic.Int32)))
			f.site("b", slowSite(new(atomic.Int32)))
			f.accustom(shop("s"))
			f.send(shop("s"), http.MethodGet, "/slow1")
			answer := f.send(shop("s"), http.MethodGet, "/slow2")
			f.equal("the next answer", f.get(shop("s")), answer)
			f.equal("the session has stayed", answer == "200 a", pace == lease.PaceAuto)
		})
	}
}

func TestLateRefusalIsRetried(t *testing.T) {
	for _, busy := range []bool{false, true} {
		eachFront(t, func(f *rig) {
			var refusals atomic.Int32
			f.site("a", func(w http.ResponseWriter, r *http.Request) {
				if refusals.Add(-1) >= 0 {
					pause.For(r.Context(), 5*time.Second)
					w.WriteHeader(http.StatusTooManyRequests)
				}
			})
			f.accustom(shop(""))
			if busy { // the refusal arrives while the request waits for this proxy
				f.narrow("b")
				defer f.occupy("b")()
			}
			refusals.Store(1)
			f.equal("answer", f.get(shop("")), "200 a")
		})
	}
}
