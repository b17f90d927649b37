// Package proxy is the model: the desired and observed state of a forward proxy, and the contracts of the stores that keep both.
//
//	store := proxy.NewMemory(proxy.MemoryConfig{Fleet: "crawl"})
//	key := proxy.Key{Namespace: "default", Name: "berlin"}
//	spec := proxy.Spec{Provider: "cloud"} // a fleet creates its instance there
//	_, err := store.Put(ctx, key, proxy.Declaration{Spec: spec}, "my-program")
//
// The last argument is the source: any name for the caller, which alone may declare that proxy again.
// For proxies that exist already, [github.com/proxyfleet/fleet.Declare] takes a list of URLs.
//
// A [Proxy] is a record with a [Spec], written by the user, and a [Status], written by the fleet. The
// fleet reads and writes records through a [Store]; users declare proxies through a [Declarer]. [Memory] is
// both, in the memory of the process; other packages keep records in a file or in a Kubernetes API server. Package
// storetest holds the tests that each of them passes.
//
// A proxy is identified by namespace and name, and its instance by an incarnation, never by host and port: gateways sell
// one host and port to many users.
package proxy
