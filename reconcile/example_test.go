package reconcile_test

import (
	"context"
	"fmt"

	"github.com/proxyfleet/fleet/provider"
	"github.com/proxyfleet/fleet/provider/providertest"
	"github.com/proxyfleet/fleet/proxy"
	"github.com/proxyfleet/fleet/reconcile"
)

// A Reconciler needs only an identity, a store and providers. Here it creates an instance, and notices when that vanishes.
func ExampleReconciler() {
	ctx := context.Background()
	store := proxy.NewMemory(proxy.MemoryConfig{Fleet: "crawl"})
	cloud := new(providertest.Memory).Open("crawl")
	r := &reconcile.Reconciler{Fleet: "crawl", Store: store, Providers: map[string]provider.Provider{"cloud": cloud}}

	key := proxy.Key{Namespace: "default", Name: "one"}
	if _, err := store.Put(ctx, key, proxy.Declaration{Spec: proxy.Spec{Provider: "cloud"}}, "example"); err != nil {
		panic(err)
	}
	pass := func() *proxy.Proxy {
		if _, err := r.Reconcile(ctx, key); err != nil {
			panic(err)
		}
		p, err := store.Get(ctx, key)
		if err != nil {
			panic(err)
		}
		if c, ok := p.Status.Condition(proxy.Provisioned); ok {
			fmt.Println(p.Status.Phase, c.Reason)
		}
		return p
	}

	pass()      // adds the finalizer
	p := pass() // creates the instance
	if err := cloud.Delete(ctx, reconcile.InstanceRef(p)); err != nil {
		panic(err)
	}
	pass()
	// Output:
	// Probing Created
	// Pending InstanceGone
}

// An edit replaces the instances a few at a time. Without Health, the next one follows as soon as a new instance runs.
func ExampleReconciler_rollout() {
	ctx := context.Background()
	store := proxy.NewMemory(proxy.MemoryConfig{Fleet: "crawl"})
	r := &reconcile.Reconciler{Fleet: "crawl", Store: store, Providers: map[string]provider.Provider{"cloud": new(providertest.Memory).Open("crawl")}}

	for _, port := range []int32{3128, 8080} {
		for _, name := range []string{"one", "two"} {
			key := proxy.Key{Namespace: "default", Name: name}
			if _, err := store.Put(ctx, key, proxy.Declaration{Spec: proxy.Spec{Provider: "cloud", Port: port}}, "example"); err != nil {
				panic(err)
			}
			var out reconcile.Outcome
			for range 5 { // a real caller waits for out.After between passes
				out = r.Pass(ctx, reconcile.Read(ctx, store, key))
			}
			fmt.Println(name, out.Record.Status.Instance.Port, out.Err)
		}
	}
	// Output:
	// one 3128 <nil>
	// two 3128 <nil>
	// one 8080 <nil>
	// two 8080 <nil>
}
