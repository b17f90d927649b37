package library

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"

	"github.com/proxyfleet/fleet"
	"github.com/proxyfleet/fleet/internal/testbed/recording"
	"github.com/proxyfleet/fleet/provider"
	"github.com/proxyfleet/fleet/proxy"
)

// testRecorder is a Recorder that keeps the calls of BecameReady.
type testRecorder struct{ ready recording.Events }

func (*testRecorder) Reconciled(string, string, time.Duration) {}
func (*testRecorder) PhaseChanged(string, string, string)      {}

func (r *testRecorder) BecameReady(provider string, took time.Duration) {
	r.ready.Addf("%q %v", provider, took)
}

// TestBecameReady: BecameReady is called once per record.
func TestBecameReady(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		heard := &testRecorder{}
		sites := []*site{newSite(t, func(c *fleet.Config) { c.Recorder = heard })}
		restart := func() *site {
			last := sites[len(sites)-1]
			s := newSite(t, func(c *fleet.Config) {
				c.Recorder, c.Store, c.Providers = heard, last.store, map[string]provider.Provider{"memory": last.backend.Open("test")}
			})
			s.store, s.backend = last.store, last.backend
			sites = append(sites, s)
			return s
		}
		want := func(what string, ready ...string) {
			t.Helper()
			if diff := cmp.Diff(ready, heard.ready.Take(), cmpopts.EquateEmpty()); diff != "" {
				t.Errorf("%s (-want +got):\n%s", what, diff)
			}
		}
		s := sites[0]
		s.declare("one", proxy.Spec{Provider: "memory"})
		s.setFailing("192.0.2.1:3128", true)
		time.Sleep(time.Minute) // before the first pass
		s.run()
		s.until("one", "Unhealthy", 5*time.Minute, func(p *proxy.Proxy) bool { return p.Status.Phase == proxy.Unhealthy })
		want("Unhealthy")
		s.ends()

		s = restart().run()
		first := s.untilReady("one", 3128)
		since := first.Status.FirstReadyTime.Std().Sub(t0)
		if since < time.Minute || since > 4*time.Minute {
			t.Errorf("Ready for the first time after %v", since)
		}
		want("Ready, after a restart", fmt.Sprintf(`"memory" %v`, since))
		s.ends()

		s = restart().run()
		s.setFailing("192.0.2.1:3128", true)
		s.until("one", "Unhealthy", 5*time.Minute, func(p *proxy.Proxy) bool { return p.Status.Phase == proxy.Unhealthy })
		s.setFailing("192.0.2.1:3128", false)
		s.untilReady("one", 3128)
		want("Ready again, after a restart")

		time.Sleep(10 * time.Minute)
		s.declare("one", proxy.Spec{Provider: "memory", Port: 8080})
		again := s.untilReady("one", 8080)
		want("replaced")
		if again.Status.FirstReadyTime != first.Status.FirstReadyTime || again.Created != first.Created {
			t.Errorf("the times of a life are %v and %v, and were %v and %v", again.Created, again.Status.FirstReadyTime,
				first.Created, first.Status.FirstReadyTime)
		}

		time.Sleep(10 * time.Minute)
		if err := s.store.Delete(t.Context(), one); err != nil {
			t.Fatal(err)
		}
		s.until("one", "gone", time.Minute, func(p *proxy.Proxy) bool { return p == nil })
		s.declare("one", proxy.Spec{Provider: "memory"})
		next := s.untilReady("one", 3128)
		want("the next life", fmt.Sprintf(`"memory" %v`, next.Status.FirstReadyTime.Std().Sub(next.Created.Std())))
		s.ends()
	})
}
