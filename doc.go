// Package fleet keeps a fleet of forward proxies for web crawlers.
//
// A program declares proxies in a [proxy.Store]; the [Fleet] creates their instances through providers, probes each through
// itself, and hands the healthy ones to crawlers as leases. The state machine is package reconcile. This package schedules its
// passes (queue.go) and passes each change of a record (tracker.go) to the health engine and the lease store (feed.go).
//
// [New] takes one [Config], and [Fleet.Run] runs everything until its context ends:
//
//	store := proxy.NewMemory(proxy.MemoryConfig{Fleet: "crawl"})
//	f, err := fleet.New(fleet.Config{Fleet: "crawl", Store: store, Providers: providers})
//	...
//	go f.Run(ctx)
//	grant, err := f.Leases().Acquire(ctx, lease.Request{Target: "example.com"})
//
// Package discovery serves the leases over HTTP. Package service assembles a Fleet with that API, files, garbage collection and
// metrics, and package command is the command line over it.
//
// Every contract has a package of its own and accepts other implementations: stores in package proxy, providers in
// package provider, probers in package health, policies in package lease.
package fleet
