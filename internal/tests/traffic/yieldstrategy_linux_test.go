package traffic

import (
	"context"
	"math/rand/v2"
	"net"
	"net/http"
	"net/http/httptrace"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/proxyfleet/fleet/internal/pause"
	"github.com/proxyfleet/fleet/internal/testbed/mocknet"
)

// A strategy decides when, and through which proxy, each attempt of a [yieldCrawler] is sent. Its value is its name in table and chart.
type strategy string

const (
	withRoundRobin strategy = "round-robin"
	withBackoff    strategy = "backoff"
	withDeadList   strategy = "dead list"
	withFixedDelay strategy = "tuned delay"
	withFleet      strategy = "proxyfleet"
)

func strategies() []strategy {
	return []strategy{withRoundRobin, withBackoff, withDeadList, withFixedDelay, withFleet}
}

// A sender makes one attempt. It is safe for concurrent use.
type sender func(*http.Request) (*http.Response, error)

// sender returns the strategy's way to use some clients, each of which has one proxy.
func (s strategy) sender(clients []*http.Client, delay time.Duration) sender {
	var proxies []sender
	for _, client := range clients {
		send := client.Do
		if s == withFixedDelay {
			send = spaced(send, delay)
		}
		proxies = append(proxies, send)
	}
	switch s {
	case withBackoff:
		return backingOff(rotating(proxies))
	case withDeadList:
		return avoidingDead(proxies)
	default:
		return rotating(proxies)
	}
}

func rotating(proxies []sender) sender {
	var turn atomic.Int64
	return func(r *http.Request) (*http.Response, error) { return proxies[int(turn.Add(1))%len(proxies)](r) }
}

// backingOff makes all workers wait after a refusal.
func backingOff(send sender) sender {
	backoff := mocknet.Backoff{AlsoAfter: []int{http.StatusForbidden, http.StatusServiceUnavailable}}
	return func(r *http.Request) (*http.Response, error) {
		pause.For(r.Context(), backoff.Left(r.Host))
		response, err := send(r)
		if err == nil {
			backoff.Note(r.Host, response.StatusCode, response.Header.Get("Retry-After"))
		}
		return response, err
	}
}

func avoidingDead(proxies []sender) sender {
	dead := mocknet.NewDeadList(len(proxies), rand.Float64)
	return func(r *http.Request) (*http.Response, error) {
		proxy := dead.Pick()
		response, err := proxies[proxy](r)
		dead.Note(proxy, err == nil && response.StatusCode == http.StatusOK)
		return response, err
	}
}

// spaced keeps a delay between requests. It waits once a request has its connection, or else the time of a handshake would bring
// two requests closer together at the site.
func spaced(send sender, delay time.Duration) sender {
	var mu sync.Mutex
	var next time.Time
	reserve := func() time.Duration {
		mu.Lock()
		defer mu.Unlock()
		wait := max(time.Until(next), 0)
		next = time.Now().Add(wait + delay)
		return wait
	}
	return func(r *http.Request) (*http.Response, error) {
		trace := &httptrace.ClientTrace{GotConn: func(httptrace.GotConnInfo) { pause.For(r.Context(), reserve()) }}
		return send(r.WithContext(httptrace.WithClientTrace(r.Context(), trace)))
	}
}

// Each strategy tries a page equally often, and waits only by its own rule.
func TestYieldStrategies(t *testing.T) {
	plain, doubling := []float64{0, 0, 0, 0}, []float64{0, 2, 6, 14}
	for strategy, want := range map[strategy][]float64{
		withRoundRobin: plain, withDeadList: plain, withFleet: plain, withBackoff: doubling, withFixedDelay: {0, 0, 3, 3},
	} {
		for _, status := range []int{http.StatusForbidden, http.StatusTooManyRequests, http.StatusServiceUnavailable} {
			synctest.Test(t, func(t *testing.T) {
				site := newRefusingSite(t, status)
				send := strategy.sender([]*http.Client{site.client(0), site.client(0)}, 3*time.Second)
				if fetchWithRetries(send, site.request()) {
					t.Errorf("%s, status %d: the page has arrived", strategy, status)
				}
				if diff := cmp.Diff(want, site.seconds()); diff != "" {
					t.Errorf("%s, status %d: times of the attempts (-want +got):\n%s", strategy, status, diff)
				}
			})
		}
	}
}

func TestFixedDelayHoldsAcrossHandshakes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		site := newRefusingSite(t, http.StatusForbidden)
		send := withFixedDelay.sender([]*http.Client{site.client(2500 * time.Millisecond)}, time.Second)
		var workers sync.WaitGroup
		for range 2 {
			workers.Go(func() {
				fetchOnce(send, site.request())
				fetchOnce(send, site.request())
			})
		}
		workers.Wait()
		if diff := cmp.Diff([]float64{2.5, 3.5, 4.5, 5.5}, site.seconds()); diff != "" {
			t.Errorf("times of the requests (-want +got):\n%s", diff)
		}
	})
}

// refusingSite answers all requests with one status, and notes when they arrive.
type refusingSite struct {
	t    *testing.T
	dial mocknet.DialFunc

	mu       sync.Mutex
	arrivals []float64
}

func newRefusingSite(t *testing.T, status int) *refusingSite {
	s, began := &refusingSite{t: t}, time.Now()
	s.dial = mocknet.InMemory(t).Everywhere(func(w http.ResponseWriter, _ *http.Request) {
		s.mu.Lock()
		defer s.mu.Unlock()
		s.arrivals = append(s.arrivals, time.Since(began).Seconds())
		w.WriteHeader(status)
	})
	return s
}

func (s *refusingSite) client(handshake time.Duration) *http.Client {
	transport := &http.Transport{DialContext: func(ctx context.Context, network, address string) (net.Conn, error) {
		pause.For(ctx, handshake)
		return s.dial(ctx, network, address)
	}}
	s.t.Cleanup(transport.CloseIdleConnections)
	return &http.Client{Transport: transport}
}

func (s *refusingSite) request() *http.Request {
	r, _ := http.NewRequestWithContext(s.t.Context(), http.MethodGet, "http://shop.test/", nil)
	return r
}

// seconds returns the times of the requests since the start.
func (s *refusingSite) seconds() []float64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.arrivals
}
