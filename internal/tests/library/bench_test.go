//go:build unix

package library

import (
	"context"
	"fmt"
	"runtime"
	"syscall"
	"testing"
	"time"

	"github.com/proxyfleet/fleet"
	"github.com/proxyfleet/fleet/health"
	"github.com/proxyfleet/fleet/proxy"
)

// BenchmarkIdle measures the cost of 10,000 External proxies beyond their probes: the prober, called once a minute for each, only
// waits. It takes over a minute, whatever the iteration count.
func BenchmarkIdle(b *testing.B) {
	const proxies, interval, measured = 10_000, time.Minute, time.Minute
	empty := heap()
	store := proxy.NewMemory(proxy.MemoryConfig{Fleet: "test"})
	for i := range proxies {
		k := proxy.Key{Namespace: "default", Name: fmt.Sprintf("proxy-%05d", i)}
		spec := proxy.Spec{Mode: proxy.External, Attributes: map[string]string{"region": "eu", "kind": "datacentre"},
			Endpoint: &proxy.Endpoint{Scheme: proxy.HTTP, Host: fmt.Sprintf("10.0.%d.%d", i/250, i%250), Port: 3128}}
		if _, err := store.Put(b.Context(), k, proxy.Declaration{Spec: spec}, "bench"); err != nil {
			b.Fatal(err)
		}
	}
	declared := heap()
	f, err := fleet.New(fleet.Config{Fleet: "test", Store: store, HealthCheck: proxy.HealthCheck{URL: "http://target.test/", Interval: proxy.Duration(interval)},
		Health: health.Config{Workers: 64, Prober: health.ProberFunc(wait)}})
	if err != nil {
		b.Fatal(err)
	}
	ctx, cancel := context.WithCancel(b.Context())
	ended := make(chan error)
	began := time.Now()
	go func() { ended <- f.Run(ctx) }()
	for again := time.NewTicker(500 * time.Millisecond); ; <-again.C {
		if n := readyIn(store); n == proxies {
			again.Stop()
			break
		}
		if time.Since(began) > 5*interval {
			b.Fatal("not all are Ready")
		}
	}
	b.ReportMetric(time.Since(began).Seconds(), "s-until-ready")
	b.ReportMetric(float64(declared-empty)/proxies, "store-B/proxy")
	b.ReportMetric(float64(heap()-declared)/proxies, "fleet-B/proxy")
	timer := time.NewTimer(measured)
	before := cpu(b)
	<-timer.C
	b.ReportMetric(float64(cpu(b)-before)/float64(measured)*100, "%cpu")
	b.ReportMetric(0, "ns/op")
	cancel()
	if err := <-ended; err != nil {
		b.Fatal(err)
	}
	runtime.KeepAlive(store)
}

// wait simulates the latency of a fast proxy.
func wait(ctx context.Context, _ health.Target) health.Result {
	const latency = 30 * time.Millisecond
	timer := time.NewTimer(latency)
	defer timer.Stop()
	select {
	case <-ctx.Done():
		return health.Result{Party: health.PartyTimeout}
	case <-timer.C:
		return health.Result{OK: true, Latency: latency}
	}
}

func readyIn(store *proxy.Memory) (n int) {
	live, _ := store.Live(context.Background())
	for _, held := range live {
		if held.Phase == proxy.Ready {
			n++
		}
	}
	return n
}

// heap returns the bytes that are in use.
func heap() uint64 {
	runtime.GC()
	var m runtime.MemStats
	runtime.ReadMemStats(&m)
	return m.HeapAlloc
}

// cpu returns the CPU time of this process.
func cpu(b *testing.B) time.Duration {
	b.Helper()
	var u syscall.Rusage
	if err := syscall.Getrusage(syscall.RUSAGE_SELF, &u); err != nil {
		b.Fatal(err)
	}
	return time.Duration(u.Utime.Nano() + u.Stime.Nano())
}
