package route_test

import (
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/proxyfleet/fleet/internal/pause"
	"github.com/proxyfleet/fleet/internal/request/route"
	"github.com/proxyfleet/fleet/internal/testbed/testenv"
	"github.com/proxyfleet/fleet/lease"
)

// probeLatency is the time that the probes of these tests take.
const probeLatency = 2 * time.Second

// idle adds the stale proxy a, whose probe has a result, and the working proxy b.
func (f *rig) idle(h http.HandlerFunc, passes bool) {
	var probed lease.Candidate
	f.proxy("a", h, func(c *lease.Candidate) {
		c.Attributes["country"], c.Latency = "de", probeLatency
		probed = *c
		c.Stale = true
	})
	probed.Healthy = passes
	f.probe = func(string) { time.AfterFunc(probeLatency, func() { f.store.Set(probed) }) }
	f.working("b")
	f.Cleanup(func() { advance(time.Minute) })
}

func (f *rig) takes(want time.Duration, answer string, fetch func() string) {
	f.Helper()
	f.equal("time", took(func() { f.equal("answer", fetch(), answer) }), want)
}

func (f *rig) post(url string) string {
	req, err := http.NewRequestWithContext(f.Context(), http.MethodPost, url, strings.NewReader("order"))
	testenv.Check(f, err)
	return f.do(shop(""), req)
}

func TestRequestStartsBesideTheProbe(t *testing.T) {
	eachSetup(t, func(f *rig) {
		f.idle(f.relay("a", status(http.StatusOK)), true)
		f.takes(0, "200 a", func() string { return f.get(shop("")) })
	})
}

func TestSlowPageIsSentOnceIfTheProbePasses(t *testing.T) {
	eachSetup(t, func(f *rig) {
		f.idle(f.relay("a", func(_ http.ResponseWriter, r *http.Request) { pause.For(r.Context(), 8*time.Second) }), true)
		f.takes(8*time.Second, "200 a", func() string { return f.get(shop("")) })
		f.equal("requests", f.seen.Take(), "[a]")
	})
}

func TestRequestsThatDependOnTheExitWaitForTheProbe(t *testing.T) {
	german := shop("")
	german.Selector = map[string]string{"country": "de"}
	for name, r := range map[string]route.Request{"session": shop("ann"), "country": german} {
		t.Run(name, func(t *testing.T) {
			eachSetup(t, func(f *rig) {
				f.idle(f.relay("a", status(http.StatusOK)), true)
				f.takes(probeLatency, "200 a", func() string { return f.get(r) })
			})
		})
	}
}

func TestRequestLeavesProxyThatFailsTheProbe(t *testing.T) {
	t.Run("a GET is hedged", func(t *testing.T) {
		eachSetup(t, func(f *rig) {
			f.idle(silent, false)
			f.takes(3*time.Second, "200 b", func() string { return f.get(shop("")) })
		})
	})
	t.Run("a POST that is not sent yet moves", func(t *testing.T) {
		eachSetup(t, func(f *rig) {
			f.idle(silent, false)
			f.proxy("b", status(http.StatusForbidden)) // the rig has no TLS, so that the test ends at the tunnel
			f.takes(3*time.Second, "proxy b", func() string { return f.post("https://shop.test/") })
		})
	})
	t.Run("a GET that may not be hedged runs on", func(t *testing.T) {
		eachSetup(t, func(f *rig) {
			f.idle(f.relay("a", func(_ http.ResponseWriter, r *http.Request) { pause.For(r.Context(), 8*time.Second) }), false)
			f.takes(8*time.Second, "200 a", func() string { return f.page(shop(""), "/next?cursor=1") })
		})
	})
	t.Run("a plain POST has waited", func(t *testing.T) {
		eachSetup(t, func(f *rig) {
			f.idle(silent, false)
			f.takes(probeLatency, "200 b", func() string { return f.post("http://shop.test/") })
		})
	})
	for name, remote := range map[string]bool{"a tunnel moves": false, "that of a separate gateway too": true} {
		t.Run(name, func(t *testing.T) {
			asGateway(t, func(f *rig) {
				f.idle(silent, false)
				if remote {
					f = f.with(newServer(f.T, f.store).client(f.T))
				}
				f.takes(3*time.Second, "200 b", func() string { return f.tunnelOnce(shop("")) })
			})
		})
	}
}

func TestOnlyProxyServesAlthoughItsProbeIsLate(t *testing.T) {
	asGateway(t, func(f *rig) {
		relay := f.relay("a", status(http.StatusOK))
		f.idle(func(w http.ResponseWriter, r *http.Request) {
			pause.For(r.Context(), 4*time.Second)
			relay(w, r)
		}, true)
		f.store.Remove("default/b")
		f.probe = func(string) {}
		f.equal("answer", f.tunnelOnce(shop("")), "200 a")
	})
}
