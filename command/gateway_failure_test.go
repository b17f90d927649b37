package command

import (
	"context"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/proxyfleet/fleet/command/internal/cli"
	"github.com/proxyfleet/fleet/command/internal/remote"
	"github.com/proxyfleet/fleet/internal/testbed/testenv"
	"github.com/proxyfleet/fleet/lease"
	"github.com/proxyfleet/fleet/manifest"
	"github.com/proxyfleet/fleet/proxy"
	"github.com/proxyfleet/fleet/secret"
)

// crawl is 1,000 downloads through four proxies, two of which die in the middle of one.
type crawl struct {
	t       *testing.T
	vendors []vendor
	site    string // fails the test if it is dialled, because the vendors do not
	begun   atomic.Int32
}

func newCrawl(t *testing.T) *crawl {
	site := httptest.NewUnstartedServer(nil)
	site.Config.ConnState = func(net.Conn, http.ConnState) { t.Error("a connection has left without a proxy") }
	site.Start()
	t.Cleanup(site.Close)
	c := &crawl{t: t, site: site.Listener.Addr().String(), vendors: make([]vendor, 4)}
	for i := range c.vendors {
		c.vendors[i] = startVendor(t, func() {
			if n := c.begun.Add(1); n == 250 || n == 750 {
				c.vendors[i].kill()
			}
		})
	}
	return c
}

// run calls disturb halfway, while the other clients continue. Only downloads that had begun on a killed proxy may break.
func (c *crawl) run(disturb func(), gateways ...string) {
	const clients = 8
	var started, broken atomic.Int32
	var all sync.WaitGroup
	for i := range clients {
		login := []string{"x:one", fmt.Sprintf("session=%d:one", i)}[i/2%2]
		all.Go(func() {
			for n := started.Add(1); n <= 1000 && !c.t.Failed(); n = started.Add(1) {
				if n == 500 {
					disturb()
				}
				switch got := download(gateways[i%len(gateways)], login, c.site); got {
				case "begin end":
				case "begin ":
					broken.Add(1)
				default:
					c.t.Errorf("download %d did not begin: %q", n, got)
				}
			}
		})
	}
	all.Wait()
	if n := broken.Load(); n < 2 || n > 2*clients {
		c.t.Errorf("%d downloads broke off, want at most one per client and killed proxy", n)
	}
}

// awaitHealthy waits until a server has probed the four proxies.
func awaitHealthy(t *testing.T, server string) {
	leases, _ := remote.Leases(server, new(http.Transport), oneToken)
	if _, err := leases.Acquire(t.Context(), lease.Request{Count: 4, Wait: time.Minute, TTL: time.Second}); err != nil {
		t.Fatal(err)
	}
}

func oneToken() []secret.Text { return []secret.Text{secret.New("one")} }

func TestGatewayDuringRestart(t *testing.T) {
	t.Setenv(cli.TokenVariable, "one")
	c := newCrawl(t)
	args := append(listFlags(t, c.vendors...), "--gateway-listen", "off", "--listen", fmt.Sprint("127.0.0.1:", testenv.ReservePort(t)))
	server := startCommand(t, args...)
	api := server.address("serving")
	awaitHealthy(t, "http://"+api)
	gateway := startCommand(t, "gateway", "--listen", "127.0.0.1:0", "--server", "http://"+api, "--allow-destination", c.site)
	c.run(func() {
		server.stop()
		server = startCommand(t, args...)
	}, gateway.address("serving the gateway"))
	gateway.stop()
}

func TestGatewayDuringChangeOfLeader(t *testing.T) {
	testenv.Long(t)
	c, o := newCrawl(t), newOptions(t)
	o.gateway.listen, o.gateway.allowed = "127.0.0.1:0", []string{c.site}
	var replicas [2]*testReplica
	var gateways []string
	for i := range replicas {
		r := newReplicaWith(t, o, access{tokens: oneToken}, &manifest.Configuration{}, nil)
		replicas[i], gateways = r, append(gateways, r.gateway.config.Ports[0].Listener.Addr().String())
		for n, v := range c.vendors {
			endpoint := &proxy.Endpoint{Scheme: proxy.HTTP, Host: "127.0.0.1", Port: int32(netip.MustParseAddrPort(v.address).Port())}
			spec := proxy.Spec{Mode: proxy.External, Endpoint: endpoint, HealthCheck: proxy.HealthCheck{URL: "http://" + c.site}}
			if _, err := r.store.Put(t.Context(), proxy.Key{Namespace: "default", Name: fmt.Sprint("p", n)}, proxy.Declaration{Spec: spec}, "test"); err != nil {
				t.Fatal(err)
			}
		}
	}
	for i, r := range slices.Backward(replicas[:]) { // the last leader ends last
		r.elector.other = strings.TrimPrefix(replicas[1-i].apiServer.URL(), "http://")
		ctx, stop := context.WithCancel(t.Context())
		go func() { r.ended <- r.run(ctx) }()
		defer func() { stop(); <-r.ended }()
	}
	replicas[0].elector.elect <- struct{}{}
	awaitHealthy(t, replicas[0].apiServer.URL())
	c.run(func() {
		replicas[0].elector.lose <- struct{}{}
		replicas[1].elector.elect <- struct{}{}
	}, gateways...)
}
