package traffic

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/proxyfleet/fleet/internal/network/authority"
	"github.com/proxyfleet/fleet/internal/testbed/testenv"
	"github.com/proxyfleet/fleet/internal/testbed/world"
)

// benchmarkReuse compares the inspected pages a second of large fleets with those of 20 proxies, once each pair of proxy and host has
// been used. A page on a new connection takes four round trips instead of one.
func benchmarkReuse(b *testing.B, program world.Program) {
	for _, size := range []struct {
		proxies, hosts int
		least          float64
	}{{1000, 1, 0.9}, {5000, 1, 0}, {40, 50, 0}} {
		b.Run(fmt.Sprintf("proxies=%d,hosts=%d", size.proxies, size.hosts), func(b *testing.B) {
			l := load{secure: true, clients: 50, hosts: size.hosts, rtt: distance}
			few, many := startGateway(b, program, upstreamCount), startGateway(b, program, size.proxies)
			usual := l
			usual.hosts = 1
			rotation := size.proxies * size.hosts
			few.fetch(b, usual, 4*l.clients)
			many.fetch(b, l, 4*rotation)
			// A full pool has the connections of one part of the rotation, so only whole rotations show its rate.
			pages := max(rotation, 2000)
			for range 3 * b.N {
				few.rate = append(few.rate, few.fetch(b, usual, 2000))
				many.rate = append(many.rate, many.fetch(b, l, pages))
			}
			ratio := median(many.rate) / median(few.rate)
			b.Logf("%.0f pages/s with at most %d MiB; a small fleet gets %.0f", median(many.rate), memoryOf(b, many.pid, "VmHWM")>>20, median(few.rate))
			b.ReportMetric(0, "ns/op")
			b.ReportMetric(ratio, "pages/small-fleet")
			if ratio < size.least {
				b.Errorf("the fleet gets %.2f of the pages of a small one, want at least %v", ratio, size.least)
			}
		})
	}
}

// startGateway starts distant proxies, each at an address of its own, and an inspecting gateway in front of them.
func startGateway(b *testing.B, program world.Program, proxies int) *subject {
	w, port := world.New(b), testenv.ReservePort(b)
	upstreams := make([]string, proxies)
	for i := range upstreams {
		upstreams[i] = fmt.Sprintf("127.1.%d.%d:%d", i/250, i%250+1, port)
	}
	ca := filepath.Join(b.TempDir(), "ca.key")
	testenv.Check(b, authority.Create(ca))
	start(b, upstreams[proxies-1], os.Args[0], append([]string{"upstream", ca, distance.String()}, upstreams...)...)
	f := w.StartFleet(program, "--proxies", w.Write("proxies.txt", strings.Join(upstreams, "\n")), "--proxies-probe-url", world.ProbeURL,
		"--gateway-inspect", "*", "--gateway-site-ca-file", ca)
	f.AwaitReady(proxies)
	return &subject{name: "gateway", address: f.Gateway, pid: f.PID()}
}

// fetch gets a number of pages, and returns the pages a second.
func (s *subject) fetch(b *testing.B, l load, pages int) (rate float64) {
	var all sync.WaitGroup
	var begun atomic.Int64
	start := time.Now()
	for i := range l.clients {
		all.Go(func() {
			c := client{load: l, proxy: s.address, number: i}
			defer c.close()
			for n := begun.Add(1); n <= int64(pages); n = begun.Add(1) {
				if err := c.fetch(); err != nil {
					b.Errorf("%s: %v", s.name, err)
					return
				}
			}
		})
	}
	all.Wait()
	return float64(pages) / time.Since(start).Seconds()
}
