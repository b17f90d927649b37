package fleet

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/proxyfleet/fleet/provider"
	"github.com/proxyfleet/fleet/proxy"
	"github.com/proxyfleet/fleet/reconcile"
)

// watching is a provider whose reports the test sends.
type watching struct {
	chatty
	reports chan provider.Instance
}

func (w *watching) Watch(ctx context.Context, changed func(provider.Instance)) {
	for {
		select {
		case in := <-w.reports:
			changed(in)
		case <-ctx.Done():
			return
		}
	}
}

func (*watching) Delays() provider.Delays { return provider.DefaultDelays() }

// A report causes a pass at once, and an ended incarnation is not leased although Get and probes still succeed.
func TestWatcher(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := &watching{reports: make(chan provider.Instance)}
		s := newSite(t, func(c *Config) { w.Provider, c.Providers["memory"] = c.Providers["memory"], w }).run()
		s.declare("one", proxy.Spec{Provider: "memory"})
		p := s.untilReady("one", 3128)
		current := p.Status.Instance.Incarnation
		for _, step := range []struct {
			uid, incarnation string
			state            provider.State
			pass, leased     bool
		}{
			{"another", current, provider.Terminating, false, true},
			{p.UID, "earlier", provider.Terminating, true, true},
			{p.UID, current, provider.Stopped, true, false},
			{p.UID, current, provider.Running, true, true},
			{p.UID, current, provider.Terminating, true, false},
			{p.UID, "later", provider.Running, true, false},
		} {
			synctest.Wait()
			w.take()
			w.reports <- provider.Instance{Marks: provider.Marks{UID: step.uid}, Incarnation: step.incarnation, State: step.state}
			synctest.Wait()
			_, err := s.acquire()
			if gets := w.take(); (gets > 0) != step.pass || (err == nil) != step.leased {
				t.Errorf("%+v: %d calls of Get, and Acquire returned %v", step, gets, err)
			}
		}
		s.ends()
	})
}

// end deletes the instance of a proxy, and reports that.
func (w *watching) end(t *testing.T, p *proxy.Proxy) {
	t.Helper()
	ref := reconcile.InstanceRef(p)
	if err := w.Delete(t.Context(), ref); err != nil {
		t.Fatal(err)
	}
	w.reports <- provider.Instance{Marks: provider.Marks{UID: p.UID}, Incarnation: ref.Incarnation, State: provider.Terminating}
}

// A new instance whose end was reported is replaced before Settle. Its ID stays, because an earlier Create may still take effect.
func TestEndedBeforeSettle(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := &watching{reports: make(chan provider.Instance)}
		s := newSite(t, func(c *Config) { w.Provider, c.Providers["memory"] = c.Providers["memory"], w }).run()
		s.declare("one", proxy.Spec{Provider: "memory"})
		first := s.untilReady("one", 3128)
		w.end(t, first)
		s.until("one", "out of service", 0, func(p *proxy.Proxy) bool { return p.Status.Phase != proxy.Ready })
		s.until("one", "replaced", 30*time.Second, func(p *proxy.Proxy) bool {
			if p.Status.Instance.ID != first.Status.Instance.ID {
				t.Fatalf("the ID was given up: %+v", p.Status.Instance)
			}
			return p.Status.Phase == proxy.Ready && p.Status.Instance.Incarnation != first.Status.Instance.Incarnation
		})
		if _, err := s.acquire(); err != nil {
			t.Error(err)
		}
		s.ends()
	})
}

// An instance whose end was reported does not wait for its turn in a rollout.
func TestEndedDuringRollout(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := &watching{reports: make(chan provider.Instance)}
		s := newSite(t, func(c *Config) { w.Provider, c.Providers["memory"] = c.Providers["memory"], w }).run()
		s.declare("draining", proxy.Spec{Provider: "memory"})
		s.untilReady("draining", 3128)
		if _, err := s.acquire(); err != nil {
			t.Fatal(err)
		}
		s.declare("queued", proxy.Spec{Provider: "memory"})
		s.untilReady("queued", 3128)
		for _, name := range []string{"draining", "queued"} {
			s.declare(name, proxy.Spec{Provider: "memory", Port: 8080})
			synctest.Wait()
		}
		w.end(t, s.untilReady("queued", 3128))
		s.untilReady("queued", 8080)
		s.until("draining", "still draining", 0, func(p *proxy.Proxy) bool { return p.Status.Phase == proxy.Replacing })
		s.ends()
	})
}
