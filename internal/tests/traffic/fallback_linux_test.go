package traffic

import (
	"fmt"
	"net/http"
	"os/exec"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/proxyfleet/fleet/gateway"
	"github.com/proxyfleet/fleet/internal/list/listformat"
	"github.com/proxyfleet/fleet/internal/network/authority"
	"github.com/proxyfleet/fleet/internal/testbed/mocknet"
	"github.com/proxyfleet/fleet/internal/testbed/testenv"
	"github.com/proxyfleet/fleet/internal/testbed/world"
	"github.com/proxyfleet/fleet/lease"
)

// banOfAll is a crawl of ten sites, of which the first bans all six ordinary proxies. Four workers open a connection for each page.
type banOfAll struct {
	ban       world.Manner
	inspected bool
	user      string
	after     int64 // the page at which the ban begins
	mayLose   int64 // in virtual time
}

func bansOfAll() map[string]banOfAll {
	return map[string]banOfAll{
		"403, inspected":             {ban: world.Forbid, inspected: true},
		"challenge, inspected":       {ban: world.Challenge, inspected: true},
		"dropping, inspected":        {ban: world.Drop, inspected: true},
		"403, inspected, in session": {ban: world.Forbid, inspected: true, user: "session=me:@", mayLose: 12},
		"dropping later, inspected":  {ban: world.Drop, inspected: true, after: 100, mayLose: 4},
		"unreachable, in tunnels":    {ban: world.Bar},
		"dropping, in tunnels":       {ban: world.Drop, mayLose: 16}, // a dead tunnel cannot be repeated
	}
}

// How many pages are lost depends on the machine, so TestMoveToFallbackLosesFewPages has that bound.
func TestFallbackCarriesOnlyTheSiteThatBans(t *testing.T) {
	program := world.Build(t)
	for name, crawl := range bansOfAll() {
		t.Run(name, func(t *testing.T) {
			w := world.New(t)
			cheap, dear := startSixAndOne(w)
			var list strings.Builder
			for _, p := range cheap {
				fmt.Fprintln(&list, p.URL)
			}
			flags := []string{"--proxies", w.Write("cheap.txt", list.String()), "--fallback-proxies", w.Write("dear.txt", dear.URL), "--proxies-probe-url", world.ProbeURL}
			if crawl.inspected {
				flags = append(flags, "--gateway-inspect", "*", "--gateway-site-ca-file", w.Write("roots.pem", w.CA))
			}
			f := w.StartFleet(program, flags...)
			if f.AwaitReady(7); crawl.inspected {
				ca, err := exec.CommandContext(t.Context(), string(program), "ca", "--server", "http://"+f.API).Output()
				testenv.Check(t, err)
				w.Roots.AppendCertsFromPEM(ca)
			}
			crawl.run(t, w, f.Gateway, cheap, dear)
		})
	}
}

func TestMoveToFallbackLosesFewPages(t *testing.T) {
	testenv.LongSimulation(t)
	for name, crawl := range bansOfAll() {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				t.Cleanup(func() { time.Sleep(time.Hour) }) // for the goroutines of abandoned requests
				network := mocknet.InMemory(t)
				w := world.On(t, network)
				cheap, dear := startSixAndOne(w)
				config := gateway.Config{Store: storeOf(t, cheap, dear), DialContext: network.Dial, SiteRoots: w.Roots.Clone()}
				if crawl.inspected {
					ca, err := authority.Generate()
					testenv.Check(t, err)
					config.Inspect, config.CA = []string{"*"}, ca
					w.Roots.AppendCertsFromPEM(gateway.CertificatePEM(ca))
				}
				if lost := crawl.run(t, w, serveGateway(t, network, config), cheap, dear); lost > crawl.mayLose {
					t.Errorf("%d pages are lost, want at most %d", lost, crawl.mayLose)
				}
			})
		})
	}
}

func startSixAndOne(w *world.World) (cheap []*world.Proxy, dear *world.Proxy) {
	for range 6 {
		cheap = append(cheap, w.StartProxy(world.ProxyConfig{}))
	}
	return cheap, w.StartProxy(world.ProxyConfig{})
}

// storeOf returns a store in which all proxies are healthy, and dear is a fallback proxy.
func storeOf(t *testing.T, cheap []*world.Proxy, dear *world.Proxy) *lease.Memory {
	store, err := lease.NewMemory(lease.Config{})
	testenv.Check(t, err)
	for i, p := range append([]*world.Proxy{dear}, cheap...) {
		e := lease.Endpoint{Name: fmt.Sprint("p", i), Scheme: "http", Host: p.Exit, Port: p.Port}
		store.Set(lease.Candidate{Key: e.FullName(), Endpoint: e, MaxLeases: listformat.DefaultMaxLeases, Healthy: true, Fallback: p == dear})
	}
	return store
}

// serveGateway runs a gateway until the test ends, and returns its address.
func serveGateway(t *testing.T, network *mocknet.Network, config gateway.Config) string {
	listener := network.Listen(mocknet.AnyPort)
	config.Ports = []gateway.Port{{Listener: listener}}
	g, err := gateway.New(config)
	testenv.Check(t, err)
	var running sync.WaitGroup
	running.Go(func() { g.Run(t.Context()) })
	t.Cleanup(running.Wait)
	return listener.Addr().String()
}

// run crawls through the gateway at an address, checks what the fallback proxy has carried, and returns the number of lost pages.
func (b banOfAll) run(t *testing.T, w *world.World, address string, cheap []*world.Proxy, dear *world.Proxy) int64 {
	const sites, pages = 10, 300
	client := w.Client("http://" + b.user + address)
	client.Transport.(*http.Transport).DisableKeepAlives = true
	ban := sync.OnceFunc(func() {
		for _, p := range cheap {
			w.Sites.BanBy(world.Host(0), p.Exit, b.ban)
		}
	})
	var next, lost atomic.Int64
	var workers sync.WaitGroup
	for range 4 {
		workers.Go(func() {
			for n := next.Add(1); n <= pages; n = next.Add(1) {
				if n > b.after {
					ban()
				}
				if _, err := world.Get(t.Context(), client, fmt.Sprintf("https://%s/%d?id=%[2]d", world.Host(int(n%sites)), n)); err != nil {
					lost.Add(1)
				}
			}
		})
	}
	workers.Wait()
	t.Logf("%d pages are lost", lost.Load())
	if lost.Load() >= (pages-b.after)/sites {
		t.Error("that is as many as the crawl has asked of the site after its ban")
	}
	for site := range sites {
		if bytes := dear.Tunneled(world.Host(site)); (bytes > 0) != (site == 0) {
			t.Errorf("the fallback proxy has carried %d bytes for %s, and only %s bans", bytes, world.Host(site), world.Host(0))
		}
	}
	return lost.Load()
}
