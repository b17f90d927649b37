package yield

import (
	"context"
	"net/http"
	"net/url"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/proxyfleet/fleet/gateway"
	"github.com/proxyfleet/fleet/internal/testbed/mocknet"
	"github.com/proxyfleet/fleet/internal/testbed/testenv"
)

// TestThroughGateway holds the gateway to the goals of leasehttp, at a limit and at blocked addresses. The two share the request path,
// so the other crawls take the cheaper one. Package traffic tests TLS inspection and rotating proxies with the real program, and package
// lease the reports of clients that compare no refusals.
func TestThroughGateway(t *testing.T) {
	testenv.LongSimulation(t)
	economize(t)
	runNamed(t, gatewayCrawls())
}

func gatewayCrawls() (all []named) {
	for _, n := range messyCrawls() {
		if n.name == "limit" || n.name == "geo403" {
			n.name += "-gateway"
			n.crawl.gateway = true
			all = append(all, n)
		}
	}
	return all
}

func withGateway(t *testing.T, s *site) result {
	defer time.Sleep(never) // for the goroutines of abandoned requests
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	network := mocknet.InMemory(t)
	listener := network.Listen(mocknet.AnyPort)
	f := newFleet(ctx, t, s, nil)
	g, err := gateway.New(gateway.Config{
		Store: skewedStore{f.store, f.audit}, Ports: []gateway.Port{{Listener: listener}}, DialContext: f.audit.counting(s.dialer(ctx)), Logger: f.audit.logger(),
	})
	testenv.Check(t, err)
	var running sync.WaitGroup
	running.Go(func() { g.Run(ctx) })
	defer func() {
		cancel()
		running.Wait()
		f.close()
	}()
	synctest.Wait()
	proxy := &url.URL{Scheme: "http", Host: listener.Addr().String()}
	client := &http.Transport{Proxy: http.ProxyURL(proxy), DialContext: network.Dial, MaxIdleConnsPerHost: s.workers}
	defer client.CloseIdleConnections()
	get := func(ctx context.Context, host, path string, _ http.Header) (reply, error) {
		resp, err := f.audit.roundTrip(client, s.requestFor(ctx, host, path), path)
		if err != nil {
			return reply{}, err
		}
		defer resp.Body.Close()
		title, err := readTitle(resp.Body)
		return reply{status: resp.StatusCode, text: title}, err
	}
	return runCrawler(ctx, s, func(int) getter { return get }, 0, s.length, nil)
}
