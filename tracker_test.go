package fleet

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/proxyfleet/fleet/provider"
	"github.com/proxyfleet/fleet/provider/providertest"
	"github.com/proxyfleet/fleet/proxy"
	"github.com/proxyfleet/fleet/reconcile"
)

func TestOneReadPerChange(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store := &countingStore{}
		s := newSite(t, func(c *Config) { store.Store, c.Store = c.Store, store }).run()
		s.declare("one", proxy.Spec{Provider: "memory"})
		p := s.untilReady("one", 3128)
		time.Sleep(20 * time.Second)
		synctest.Wait()
		store.gets.Store(0)
		store.inputs.Store(0)
		p.Annotations = map[string]string{"team": "ads"}
		if _, err := s.store.UpdateMeta(t.Context(), p); err != nil {
			t.Fatal(err)
		}
		synctest.Wait()
		if !s.lastPass(one).At.Equal(time.Now()) {
			t.Error("the change caused no pass")
		}
		if gets, inputs := store.gets.Load(), store.inputs.Load(); gets != 1 || inputs != 1 {
			t.Errorf("%d reads and %d resolutions of inputs, want one of each", gets, inputs)
		}
	})
}

// Leases stop with the pass that finds the instance gone, however far behind the watch is.
func TestVanishedInstanceIsNotLeased(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store := &deafWatch{}
		s := newSite(t, func(c *Config) {
			store.Memory, c.Store = c.Store.(*proxy.Memory), store
			c.Intervals.Requeue = time.Minute
		}).run()
		s.declare("one", proxy.Spec{Provider: "memory"})
		p := s.untilReady("one", 3128)
		store.deaf.Store(true)
		if err := s.backend.Open("test").Delete(t.Context(), reconcile.InstanceRef(p)); err != nil {
			t.Fatal(err)
		}
		s.until("one", "Pending", 2*time.Minute, func(p *proxy.Proxy) bool { return p.Status.Phase == proxy.Pending })
		if _, err := s.acquire(); err == nil {
			t.Error("leased without an instance")
		}
	})
}

// A proxy waits for the provider that has its instance; one without an instance, for that of its spec.
func TestLaneFollowsTheInstance(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cloud := &hanging{}
		s := newSite(t, func(c *Config) {
			cloud.Provider = c.Providers["memory"]
			c.Providers = map[string]provider.Provider{"memory": cloud, "other": new(providertest.Memory).Open("test")}
			c.Intervals.Call = time.Hour
		}).run()
		for _, name := range []string{"a", "b", "c", "moving"} {
			s.declare(name, proxy.Spec{Provider: "memory"})
			s.untilReady(name, 3128)
		}
		time.Sleep(10 * time.Second)
		cloud.hangs.Store(true)
		for _, name := range []string{"a", "b", "c"} { // occupy all workers
			s.declare(name, proxy.Spec{Provider: "memory", MaxLeases: 77})
		}
		synctest.Wait()
		s.declare("moving", proxy.Spec{Provider: "other"})
		s.declare("new", proxy.Spec{Provider: "other"})
		s.untilReady("new", 3128)
		if got := s.Queued(); got["memory"] != 1 {
			t.Errorf("queued: %v, want the moving proxy at its old provider", got)
		}
	})
}

func TestStoreFailsForAWhile(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSite(t, func(c *Config) { c.Store = unreadable{c.Store, t0.Add(5 * time.Second)} }).run()
		s.declare("one", proxy.Spec{Provider: "memory"})
		if planned := s.untilReady("one", 3128).Status.Instance.Planned.Std().Sub(t0); planned != 7*time.Second {
			t.Errorf("created after %v, want after backoffs of 1, 2 and 4 seconds", planned)
		}
	})
}
