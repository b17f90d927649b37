package toxiproxy

import (
	"net/http"
	"strings"
	"sync"
	"testing"

	"github.com/proxyfleet/fleet/internal/testbed/poll"
	"github.com/proxyfleet/fleet/internal/testbed/realproxy"
	"github.com/proxyfleet/fleet/internal/testbed/testenv"
	"github.com/proxyfleet/fleet/internal/testbed/world"
)

// round is the number of requests that curl sends concurrently: two for each proxy.
const round = 8

func TestFaults(t *testing.T) {
	testenv.Installed(t, "curl", "curl")
	testenv.ManyLoopbacks(t)
	b := bed{program: world.Build(t), World: world.New(t)}
	b.caFile = b.Write("ca.pem", b.CA)
	b.probeURL = b.startSite(t, http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusNoContent) }), false)
	for i := range 4 { // the first proxy of Exits is a Squid, whose name comes from an address that no other test uses
		b.squids = append(b.squids, realproxy.Exits(t, world.Host(0), "127.0.0.1", b.Address(71+i))...)
	}

	var cells sync.WaitGroup // t.Parallel would run only one for each core, and they mostly wait
	defer cells.Wait()
	for name, cell := range map[string]struct {
		test  func(*crawl)
		http2 bool // of the site
	}{
		"one proxy resets":                  {test: oneProxyFails(resets, 0)},
		"one proxy is silent":               {test: oneProxyFails(silence, 0)},
		"one proxy cuts each body":          {test: oneProxyFails(cutsBodies, round)},
		"pooled tunnels fall silent":        {test: pooledTunnelsFallSilent},
		"pooled HTTP2 tunnels fall silent":  {test: pooledTunnelsFallSilent, http2: true},
		"a proxy falls silent under a POST": {test: proxyFailsUnderPost(silence)},
		"a proxy resets under a POST":       {test: proxyFailsUnderPost(resets)},
	} {
		cells.Go(func() {
			t.Run(name, func(t *testing.T) {
				c := b.startCrawl(t, cell.http2)
				if lost := c.fetch(round, "/item/", ""); lost > 0 {
					t.Fatalf("%d pages are lost without a fault", lost)
				}
				cell.test(c)
				c.finish()
			})
		})
	}
}

// oneProxyFails returns a cell in which the faulty proxy costs at most so many pages, leaves, and is named.
func oneProxyFails(fault string, mayLose int) func(*crawl) {
	return func(c *crawl) {
		faulty := c.links[0]
		faulty.fail(c.T, fault)
		const maxRounds, enough = 20, 3
		for rounds, clean := 0, 0; clean < enough; rounds++ {
			if rounds == maxRounds {
				c.Fatalf("the proxy still gets requests after %d pages, of which %d are lost", c.asked, c.lost)
			}
			retries := c.counts().Retries
			if clean++; c.fetch(round, "/item/", "") > 0 || c.counts().Retries > retries {
				clean = 0
			}
		}
		if c.lost > mayLose {
			c.Errorf("%d pages are lost, want at most %d", c.lost, mayLose)
		}
		poll.For(c, func() string { return c.blamesOnly(faulty) })
	}
}

// blamesOnly returns "" if the proxies that are unhealthy or in cooldown are one, or else what the fleet shows.
func (c *crawl) blamesOnly(faulty link) string {
	shown := strings.Join(c.run(`{ "$PROGRAM" get proxies --phase Unhealthy; "$PROGRAM" get cooldowns; } 2>/dev/null`), "\n")
	for _, l := range c.links {
		if strings.Contains(strings.ReplaceAll(shown, "-", "."), l.exit) != (l == faulty) {
			return "the fleet does not blame " + faulty.exit + " alone:\n" + shown
		}
	}
	return ""
}

// A URL with a query gets no early hedged request.
func pooledTunnelsFallSilent(c *crawl) {
	for _, l := range c.links {
		l.fail(c.T, reconnects)
	}
	if lost := c.fetch(round, "/item?id=", ""); lost > 0 {
		c.Errorf("%d pages are lost, although new tunnels work", lost)
	}
	if c.counts().Retries == 0 {
		c.Error("no request has met a silent tunnel")
	}
}

// proxyFailsUnderPost returns a cell in which a proxy fails after the site has got a POST through it.
func proxyFailsUnderPost(fault string) func(*crawl) {
	return func(c *crawl) {
		c.mu.Lock()
		c.onPost = func(l link) { l.fail(c.T, fault) }
		c.mu.Unlock()
		if c.fetch(1, "/order/", "--data item=1") != 1 {
			c.Error("the POST has got an answer")
		}
		if lost := c.fetch(round, "/order/", "--data item=1"); lost > round/len(c.links) {
			c.Errorf("%d further POSTs are lost, which is more than the share of one proxy", lost)
		}
	}
}
