package share_test

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/proxyfleet/fleet/discovery"
	"github.com/proxyfleet/fleet/discovery/client"
	"github.com/proxyfleet/fleet/internal/testbed/valkeytest"
	"github.com/proxyfleet/fleet/lease"
	"github.com/proxyfleet/fleet/lease/boltlog"
	"github.com/proxyfleet/fleet/lease/share"
	"github.com/proxyfleet/fleet/lease/valkeylog"
	"github.com/proxyfleet/fleet/proxy"
)

// BenchmarkGrants compares the HTTP API over a lease file, the HTTP API over Valkey, and a shared store. Each client process
// acquires and releases one lease at a time. The percentiles are those of Acquire. Valkey syncs its file once a second.
func BenchmarkGrants(b *testing.B) {
	for _, store := range []string{"file", "valkey", "share"} {
		for _, proxies := range []int{100, 1000, 10_000} {
			b.Run(fmt.Sprintf("store=%s/proxies=%d", store, proxies), func(b *testing.B) {
				url := startStore(b, store, candidates(proxies))
				var clients []process
				for _, n := range []int{1, 4, 16} {
					for len(clients) < n {
						clients = append(clients, spawn(b, "client", url))
					}
					grant(b, clients, n) // connects
					b.Run(fmt.Sprint("clients=", n), func(b *testing.B) {
						took := grant(b, clients, b.N)
						b.ReportMetric(float64(b.N)/b.Elapsed().Seconds(), "grants/s")
						b.ReportMetric(took[b.N/2].Seconds()*1000, "p50-ms")
						b.ReportMetric(took[b.N*99/100].Seconds()*1000, "p99-ms")
					})
				}
			})
		}
	}
}

// startStore returns the URL for the clients.
func startStore(b *testing.B, store string, proxies []lease.Candidate) string {
	if store == "file" {
		log, err := boltlog.Open(boltlog.Config{Path: filepath.Join(b.TempDir(), "leases.db")})
		want(b, nil, err)
		b.Cleanup(func() { _ = log.Close() })
		return startAPI(b, log, proxies)
	}
	url := valkeytest.Start(b, valkeytest.Valkey, "appendonly yes").URL()
	if store == "share" {
		run(b, url, proxies...)
		return url
	}
	log, err := valkeylog.Open(b.Context(), valkeylog.Config{URL: url})
	want(b, nil, err)
	b.Cleanup(func() { _ = log.Close() })
	return startAPI(b, log, proxies)
}

func startAPI(b *testing.B, log lease.Log, proxies []lease.Candidate) string {
	store, err := lease.NewMemory(lease.Config{Log: log})
	want(b, nil, err)
	for _, p := range proxies {
		store.Set(p)
	}
	api, err := discovery.New(discovery.Config{Proxies: proxy.NewMemory(proxy.MemoryConfig{}), Leases: store})
	want(b, nil, err)
	server := httptest.NewServer(api)
	b.Cleanup(server.Close)
	return server.URL
}

// grant divides n grants among the clients, and returns their sorted durations.
func grant(b *testing.B, clients []process, n int) (all []time.Duration) {
	for i, c := range clients {
		want(b, nil, errorOf(fmt.Fprintln(c.in, (n+i)/len(clients))))
	}
	for _, c := range clients {
		var took []time.Duration
		want(b, nil, json.NewDecoder(c.out).Decode(&took))
		all = append(all, took...)
	}
	slices.Sort(all)
	return all
}

// clientProcess reads a number, acquires and releases that many leases, and prints how long each grant took.
func clientProcess(url string) error {
	ctx := context.Background()
	store, err := connect(ctx, url)
	for n := 0; err == nil && errorOf(fmt.Scanln(&n)) == nil; {
		took := make([]time.Duration, n)
		for i := range took {
			start := time.Now()
			g, err := store.Acquire(ctx, lease.Request{Target: "example.com"})
			if took[i] = time.Since(start); err != nil {
				return err
			}
			if err := store.Release(ctx, g.Leases[0].ID); err != nil {
				return err
			}
		}
		err = json.NewEncoder(os.Stdout).Encode(took)
	}
	return err
}

func connect(ctx context.Context, url string) (lease.Store, error) {
	if strings.HasPrefix(url, "http") {
		return client.New(client.Config{BaseURL: url})
	}
	s, err := share.New(share.Config{Log: valkeylog.Config{URL: url}, ClientOnly: true})
	if err == nil {
		go func() { _ = s.Run(ctx) }() // the calls report its failure
	}
	return s, err
}
