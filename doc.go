// Package fleet keeps a fleet of forward proxies for web crawlers. [New] makes one, and [Fleet.Run] runs it:
//
//	f, err := fleet.New(fleet.Config{Fleet: "crawl", Store: store, Providers: providers})
//	...
//	go f.Run(ctx)
//	grant, err := f.Leases().Acquire(ctx, lease.Request{Target: "example.com", Wait: time.Minute})
//
// A fleet has four parts that a program can replace, each with an example:
//
//   - The [Store] holds the proxies that the program declares: in memory, in a file or in Kubernetes.
//   - A [Provider] creates their instances. Proxies that exist already need none.
//   - The [Prober] tries each proxy. Only healthy ones are leased.
//   - The [LeasePolicy] chooses among the free ones.
//
// Package [github.com/proxyfleet/fleet/service] adds lists and YAML documents, files, garbage collection, metrics and the HTTP API.
// Its examples turn a list of proxies into an HTTP client and into a gateway.
package fleet
