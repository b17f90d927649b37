package service_test

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"sync/atomic"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/proxyfleet/fleet/lease"
	"github.com/proxyfleet/fleet/lease/leasehttp"
	"github.com/proxyfleet/fleet/metrics"
	"github.com/proxyfleet/fleet/proxy"
	"github.com/proxyfleet/fleet/service"
)

// Two fleets share a registry, each under a label. A transport counts its requests in the metrics of its service.
func Example_metrics() {
	registry := prometheus.NewRegistry() // or prometheus.DefaultRegisterer
	list, remove := proxyList()
	defer remove()
	for _, name := range []string{"news", "shops"} {
		m, err := metrics.NewProcess(metrics.Config{Registerer: prometheus.WrapRegistererWith(prometheus.Labels{"fleet": name}, registry)})
		must(err)
		s, err := service.Start(context.Background(), service.Config{Documents: list, Metrics: m})
		must(err)
		defer s.Close()
		getPage(s.Leases())
	}

	families, err := registry.Gather()
	must(err)
	for _, family := range families {
		if family.GetName() == "proxyfleet_gateway_attempts_total" {
			for _, m := range family.GetMetric() {
				fmt.Println(m.GetLabel()[0].GetValue(), m.GetCounter().GetValue())
			}
		}
	}
	// Output:
	// news 1
	// shops 1
}

// A decorator overrides some methods of the lease store. Unwrap keeps pacing, block-page matchers, byte limits and metrics working.
func ExampleService_Leases_decorator() {
	list, remove := proxyList()
	defer remove()
	s, err := service.Start(context.Background(), service.Config{Documents: list})
	must(err)
	defer s.Close()
	must(s.WaitForProxies(context.Background()))

	store := &countedLeases{Store: s.Leases()}
	getPage(store)
	fmt.Println("leases requested:", store.requests.Load())
	// Output: leases requested: 1
}

type countedLeases struct {
	lease.Store
	requests atomic.Int64
}

func (c *countedLeases) Unwrap() lease.Store { return c.Store }

func (c *countedLeases) Acquire(ctx context.Context, r lease.Request) (lease.Grant, error) {
	c.requests.Add(1)
	return c.Store.Acquire(ctx, r)
}

// The owner of a started service learns that it has stopped, and why.
func ExampleService_Done() {
	s, err := service.Start(context.Background(), service.Config{Fleet: "crawl", Store: lostDatabase{proxy.NewMemory(proxy.MemoryConfig{Fleet: "crawl"})}})
	must(err)
	defer s.Close()
	<-s.Done()
	fmt.Println(s.Err())
	// Output: fleet: watch of the store: the database is down
}

var errDatabase = errors.New("the database is down")

type lostDatabase struct{ proxy.Store }

func (lostDatabase) Watch(context.Context, func(proxy.Key)) error { return errDatabase }

func getPage(store lease.Store) {
	transport, err := leasehttp.New(leasehttp.Config{Store: store})
	must(err)
	resp, err := (&http.Client{Transport: transport}).Get("http://shop.test/")
	must(err)
	must(resp.Body.Close())
}
