package share_test

import (
	"context"
	"fmt"
	"log"

	"github.com/proxyfleet/fleet/lease"
	"github.com/proxyfleet/fleet/lease/share"
	"github.com/proxyfleet/fleet/lease/valkeylog"
)

// Every crawler process runs the same code.
func Example() {
	store, err := share.New(share.Config{Log: valkeylog.Config{URL: "valkey://valkey.internal/crawler"}})
	if err != nil {
		log.Fatal(err)
	}
	store.Set(lease.Candidate{Key: "a", Healthy: true, MaxLeases: 2, Endpoint: lease.Endpoint{Scheme: "http", Host: "proxy.internal", Port: 3128}})

	ctx, stop := context.WithCancel(context.Background())
	go func() {
		defer stop()
		g, err := store.Acquire(ctx, lease.Request{Target: "example.com"})
		if err != nil {
			log.Print(err)
			return
		}
		fmt.Println("crawling through", g.Leases[0].Proxy.Host)
		_ = store.Release(ctx, g.Leases[0].ID)
	}()
	if err := store.Run(ctx); err != nil {
		log.Print(err)
	}
}
