package fleet

import (
	"context"
	"testing"
	"testing/synctest"

	"github.com/proxyfleet/fleet/provider"
	"github.com/proxyfleet/fleet/proxy"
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
