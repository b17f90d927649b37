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
