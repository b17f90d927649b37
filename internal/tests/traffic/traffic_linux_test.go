package traffic

import (
	"context"
	"fmt"
	"net/http"
	"os/exec"
	"slices"
	"strings"
	"sync"
	"testing"

	_ "github.com/proxyfleet/fleet/command" // so that go test does not answer from its cache after a change of the program
	"github.com/proxyfleet/fleet/internal/testbed/poll"
	"github.com/proxyfleet/fleet/internal/testbed/testenv"
	"github.com/proxyfleet/fleet/internal/testbed/world"
)

func TestDefaults(t *testing.T) {
	program := world.Build(t)
	for name, test := range map[string]func(*testing.T, *world.World, world.Program){
		"requests": python("requests", pages(120, 40)),
		"aiohttp":  python("aiohttp", pages(600, 1)),
		"scrapy":   python("scrapy", pages(2*world.Hosts, world.Hosts)),
		"sessions": testShortSessions,
		"rotation": testRotation,
		"reuse":    testReuse,
		"kill":     testKillUnderLoad,
		"proxy CA": testProxyWithOwnCA,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			test(t, world.New(t), program)
		})
	}
}

// pages returns n different URLs on some hosts.
func pages(n, hosts int) []string {
	urls := make([]string, n)
	for i := range urls {
		urls[i] = fmt.Sprintf("https://%s/%d", world.Host(i*hosts/n), i)
	}
	return urls
}

// checkCrawl checks that the sites have served n pages, to all working proxies and no other address, and that no client waited.
func checkCrawl(t *testing.T, w *world.World, f *world.Fleet, proxies []*world.Proxy, n int) {
	t.Helper()
	hits, byExit := w.Sites.Hits(), map[string]int{}
	for _, h := range hits {
		byExit[h.Exit]++
		if !slices.ContainsFunc(proxies, func(p *world.Proxy) bool { return p.Exit == h.Exit }) {
			t.Errorf("a request has come without a working proxy: %+v", h)
		}
	}
	for _, p := range proxies {
		if byExit[p.Exit] == 0 {
			t.Errorf("no page left from %s", p.Exit)
		}
	}
	if len(hits) != n || len(byExit) != len(proxies) {
		t.Errorf("want %d requests from %d exits, got %d: %v", n, len(proxies), len(hits), byExit)
	}
	for _, series := range []string{"proxyfleet_lease_wait_seconds_count", `proxyfleet_lease_requests_total{outcome="at_capacity"}`} {
		if got := f.Metric(series); got != 0 {
			t.Errorf("clients found no free proxy: %s is %v", series, got)
		}
	}
}

// python returns a test in which a client of testdata/clients.py must get every page.
func python(client string, urls []string) func(*testing.T, *world.World, world.Program) {
	return func(t *testing.T, w *world.World, program world.Program) {
		interpreter := testenv.Python(t, client)
		f, proxies := w.StartTen(program)
		ctx, cancel := context.WithTimeout(t.Context(), 2*poll.Patience)
		defer cancel()
		cmd := exec.CommandContext(ctx, interpreter, append([]string{"testdata/clients.py", client}, urls...)...)
		ca := w.Write("ca.pem", w.CA)
		cmd.Env = []string{"https_proxy=http://" + f.Gateway, "SSL_CERT_FILE=" + ca, "REQUESTS_CA_BUNDLE=" + ca}
		cmd.Stderr = t.Output()
		printed, err := cmd.Output()
		testenv.Check(t, err)
		for _, url := range urls {
			if !strings.Contains(string(printed), "200 "+url+"\n") {
				t.Errorf("%s is lost", url)
			}
		}
		checkCrawl(t, w, f, proxies, len(urls))
	}
}

// Each session fetches two pages over new connections, and never returns.
func testShortSessions(t *testing.T, w *world.World, program world.Program) {
	const sessions, workers = 500, 20
	f, proxies := w.StartTen(program)
	var all sync.WaitGroup
	for worker := range workers {
		all.Go(func() {
			for i := worker; i < sessions && !t.Failed(); i += workers {
				gateway := fmt.Sprintf("http://session=%d:@%s", i, f.Gateway)
				if a, b := exit(t, w, gateway, "https"), exit(t, w, gateway, "http"); a != b {
					t.Errorf("session %d has moved from %s to %s", i, a, b)
				}
			}
		})
	}
	all.Wait()
	checkCrawl(t, w, f, proxies, 2*sessions)
}

// exit fetches one page over a new connection, and returns the address that the site saw.
func exit(t *testing.T, w *world.World, gateway, scheme string) string {
	t.Helper()
	client := w.Client(gateway)
	defer client.Transport.(*http.Transport).CloseIdleConnections()
	client.Transport = neverLate{client.Transport}
	address, err := world.Get(t.Context(), client, scheme+"://"+world.Host(0)+"/")
	if err != nil {
		t.Error(err)
	}
	return address
}

// neverLate marks requests as streams. The gateway sends any other again if its answer takes 2 s, which a pause of the machine can cause.
type neverLate struct{ http.RoundTripper }

func (n neverLate) RoundTrip(r *http.Request) (*http.Response, error) {
	r = r.Clone(r.Context())
	r.Header.Set("Accept", "text/event-stream")
	return n.RoundTripper.RoundTrip(r)
}

// One client that opens one tunnel at a time uses all proxies.
func testRotation(t *testing.T, w *world.World, program world.Program) {
	const tunnels = 40
	f, proxies := w.StartTen(program)
	for range tunnels {
		exit(t, w, "http://"+f.Gateway, "https")
	}
	checkCrawl(t, w, f, proxies, tunnels)
}

// Plain requests rotate too, over connections that the gateway keeps.
func testReuse(t *testing.T, w *world.World, program world.Program) {
	const requests = 200
	f, proxies := w.StartTen(program)
	for range requests {
		exit(t, w, "http://"+f.Gateway, "http")
	}
	checkCrawl(t, w, f, proxies, requests)
	var connections int64
	for _, p := range proxies {
		connections += p.Usage().Connections
	}
	if connections > requests/2 {
		t.Errorf("%d requests and the probes have opened %d connections to proxies", requests, connections)
	}
}

// The leases of a killed gateway take no capacity from its successor.
func testKillUnderLoad(t *testing.T, w *world.World, program world.Program) {
	const clients = 80
	f, proxies := w.StartTen(program)
	var begun, ended sync.WaitGroup
	begun.Add(clients)
	for _, url := range pages(clients, 1) {
		ended.Go(func() {
			client := w.Client("http://" + f.Gateway)
			_, err := world.Get(t.Context(), client, url)
			for begun.Done(); err == nil; {
				_, err = world.Get(t.Context(), client, url)
			}
		})
	}
	begun.Wait()
	before := f.Metric("proxyfleet_leases_active")
	f.Kill()
	ended.Wait()

	f.Start()
	f.AwaitReady(len(proxies))
	if after := f.Metric("proxyfleet_leases_active"); before < clients || after != 0 {
		t.Fatalf("%v leases before the kill and %v after it, want %d and 0", before, after, clients)
	}
	for range clients {
		ended.Go(func() { exit(t, w, "http://"+f.Gateway, "https") })
	}
	ended.Wait()
}

// What the probe reaches with the TLS settings of a document, traffic reaches too.
func testProxyWithOwnCA(t *testing.T, w *world.World, program world.Program) {
	p := w.StartProxy(world.ProxyConfig{Scheme: "https"})
	f := w.StartFleet(program, "-f", w.Write("fleet.yaml", fmt.Sprintf(`apiVersion: crawl.example.com/v1alpha1
kind: Proxy
metadata: {name: secure}
spec:
  mode: External
  endpoint: {scheme: https, host: %s, port: %d, tls: {ca: %q, serverName: %s}}
  healthCheck: {url: %q}
`, p.Exit, p.Port, w.CA, world.ProxyName, world.ProbeURL)))
	f.AwaitReady(1)
	for _, scheme := range []string{"https", "http"} {
		if got := exit(t, w, "http://"+f.Gateway, scheme); got != p.Exit {
			t.Errorf("an %s page left from %q, want %s", scheme, got, p.Exit)
		}
	}
}
