package shutdown

import (
	"context"
	"errors"
	"io"
	"net"
	"net/http"
	"net/url"
	"testing"
	"testing/synctest"
	"time"

	"github.com/proxyfleet/fleet/gateway"
	"github.com/proxyfleet/fleet/internal/testbed/mocknet"
	"github.com/proxyfleet/fleet/internal/testbed/testenv"
	"github.com/proxyfleet/fleet/lease"
	"github.com/proxyfleet/fleet/lease/leasehttp"
	"github.com/proxyfleet/fleet/traffic"
)

// requestParts are the parts that a transport or a gateway calls for a request. Every address leads to a site that answers 200.
type requestParts struct {
	lease.Store
	d    *defect
	dial mocknet.DialFunc
}

func newRequestParts(w *world) requestParts {
	m, err := lease.NewMemory(lease.Config{})
	testenv.Check(w, err)
	m.Set(lease.Candidate{Key: "a", Endpoint: lease.Endpoint{Name: "a", Scheme: "http", Host: "192.0.2.1", Port: 3128}, MaxLeases: 10, Healthy: true})
	w.armed.Store(true)
	return requestParts{m, w.defect, mocknet.InMemory(w.T).Everywhere(func(http.ResponseWriter, *http.Request) {})}
}

func (p requestParts) Acquire(ctx context.Context, r lease.Request) (lease.Grant, error) {
	p.d.hit("Acquire")
	return p.Store.Acquire(ctx, r)
}

func (p requestParts) Report(ctx context.Context, id string, r lease.Report) error {
	p.d.hit("Report")
	return p.Store.Report(ctx, id, r)
}

func (p requestParts) DialContext(ctx context.Context, network, address string) (net.Conn, error) {
	p.d.hit("DialContext")
	return p.dial(ctx, network, address)
}

func (p requestParts) Write(line []byte) (int, error) { p.d.hit("AccessLog"); return len(line), nil }
func (p requestParts) Ended(traffic.Request)          { p.d.hit("Recorder") }
func (requestParts) Transferred(int64, int64)         {}
func (requestParts) ConnectionsChanged(int)           {}
func (requestParts) SessionsChanged(int)              {}
func (requestParts) LinesDropped(int)                 {}

// stopsAfterRequest sends a request that meets the defect, and checks that stop returns in time.
func (w *world) stopsAfterRequest(rt http.RoundTripper, target string, stop func() error) {
	w.Helper()
	go func() {
		r, _ := http.NewRequestWithContext(w.Context(), http.MethodGet, target, nil)
		if resp, err := rt.RoundTrip(r); err == nil {
			_, _ = io.Copy(io.Discard, resp.Body)
			resp.Body.Close()
		}
	}()
	time.Sleep(10 * time.Second)
	stopped := make(chan error, 1)
	go func() { stopped <- stop() }()
	select {
	case <-stopped:
	case <-time.After(promised):
		w.Error("the shutdown does not end")
	}
	if w.blocked.Load() == 0 {
		w.Error("no call has blocked")
	}
}

func TestCallbackOfATransportThatNeverReturns(t *testing.T) {
	for _, at := range []string{"Target", "Session", "Acquire", "DialContext", "TLSTransport", "Classify", "Report", "Recorder"} {
		t.Run(at, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w := newWorld(t, at)
				parts, target := newRequestParts(w), "http://shop.test/"
				name := func(call string) func(*http.Request) string {
					return func(*http.Request) string { w.hit(call); return "shop.test" }
				}
				c := leasehttp.Config{Store: parts, Target: name("Target"), Session: name("Session"), Recorder: parts,
					Base: &http.Transport{DialContext: parts.DialContext}}
				c.Classify = func(r *http.Response, body []byte, err error) leasehttp.Verdict {
					w.hit("Classify")
					return leasehttp.Signs{}.Classify(r, body, err)
				}
				if at == "TLSTransport" {
					target = "https://shop.test/"
					c.TLSTransport = func(lease.Endpoint, mocknet.DialFunc) (http.RoundTripper, error) {
						w.hit("TLSTransport")
						return nil, errors.ErrUnsupported
					}
				}
				rt, err := leasehttp.New(c)
				testenv.Check(t, err)
				w.stopsAfterRequest(rt, target, rt.Close)
			})
		})
	}
}

func TestCallbackOfAGatewayThatNeverReturns(t *testing.T) {
	for _, at := range []string{"Acquire", "DialContext", "Report", "Recorder", "AccessLog"} {
		t.Run(at, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w, network := newWorld(t, at), mocknet.InMemory(t)
				parts, l := newRequestParts(w), network.Listen("127.0.0.1:8080")
				g, err := gateway.New(gateway.Config{Store: parts, Ports: []gateway.Port{{Listener: l}}, DialContext: parts.DialContext, Recorder: parts, AccessLog: parts})
				testenv.Check(t, err)
				ctx, cancel := context.WithCancel(t.Context())
				ended := make(chan error, 1)
				go func() { ended <- g.Run(ctx) }()
				client := &http.Transport{Proxy: http.ProxyURL(&url.URL{Scheme: "http", Host: l.Addr().String()}), DialContext: network.Dial}
				w.stopsAfterRequest(client, "http://shop.test/", func() error { cancel(); return <-ended })
			})
		})
	}
}
