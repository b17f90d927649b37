package scheduler

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/proxyfleet/fleet/lease"
	"github.com/proxyfleet/fleet/proxy"
	"github.com/proxyfleet/fleet/reconcile"
)

func TestBanFollowsTheHostOfAnInstance(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newTestFeed(t)
		acquire := func(incarnation, host string) (lease.Grant, error) {
			f.put(proxy.Spec{Provider: "cloud"}, func(p *proxy.Proxy) {
				p.Status.Phase = proxy.Ready
				p.Status.Instance = proxy.Instance{Incarnation: incarnation, Host: host, Port: 3128, Hash: hasher.Hash(p.UID, p.Spec, proxy.Inputs{})}
			})
			f.feed.update(t.Context(), reconcile.Read(t.Context(), f.store, one))
			time.Sleep(1500 * time.Millisecond) // for the probe
			return f.leases.Acquire(t.Context(), lease.Request{Target: "shop"})
		}
		g, err := acquire("first", "192.0.2.1")
		if err == nil {
			err = f.leases.Report(t.Context(), g.Leases[0].ID, lease.Report{Outcome: lease.Banned})
		}
		if err != nil {
			t.Fatal(err)
		}
		if _, err := acquire("second", "192.0.2.2"); err != nil {
			t.Errorf("at another address: %v", err)
		}
		if _, err := acquire("third", "192.0.2.1"); err == nil {
			t.Error("the banned address is leased")
		}
	})
}
