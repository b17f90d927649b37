package traffic_test

import (
	"context"
	"fmt"
	"log"

	"github.com/proxyfleet/fleet/traffic"
)

// A ledger sums up what gateways and transports deliver. A service has one; see its method Traffic.
func Example() {
	ledger := traffic.NewLedger()
	batch := traffic.Batch{ID: "first", Entries: []traffic.Entry{
		{Key: traffic.Key{Proxy: "default/berlin", Target: "shop.test"}, Counts: traffic.Counts{Requests: 9, Successes: 9, Received: 45_000}},
		{Key: traffic.Key{Proxy: "default/paris", Target: "shop.test"}, Counts: traffic.Counts{Requests: 3, Successes: 1, Received: 6_000}},
	}}
	for range 2 { // a repeated batch counts once
		if err := ledger.AddTraffic(context.Background(), batch); err != nil {
			log.Fatal(err)
		}
	}
	for _, target := range ledger.Summary().Targets {
		fmt.Println(target.Name, "answered", target.Total.Successes, "of", target.Total.Requests, "requests")
	}
	fmt.Println("paris received", ledger.Proxy("default/paris").Received, "bytes")
	// Output:
	// shop.test answered 10 of 12 requests
	// paris received 6000 bytes
}
