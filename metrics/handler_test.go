package metrics_test

import (
	"compress/gzip"
	"io"
	"net/http"
	"net/http/httptest"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/proxyfleet/fleet/health"
	"github.com/proxyfleet/fleet/internal/testbed/testenv"
	"github.com/proxyfleet/fleet/metrics"
)

func withProbes(t *testing.T, c metrics.Config, keys []string) *metrics.Metrics {
	m := newMetrics(t, c)
	for _, key := range keys {
		m.Probed(key, health.Result{Party: health.PartyTimeout, Latency: 10 * time.Second})
		m.Probed(key, health.Result{Party: health.PartyDial, Latency: 1234 * time.Microsecond})
	}
	return m
}

func scrapeWith(t *testing.T, h http.Handler, header, value string) *httptest.ResponseRecorder {
	r, w := httptest.NewRequestWithContext(t.Context(), http.MethodGet, "/metrics", nil), httptest.NewRecorder()
	r.Header.Set(header, value)
	h.ServeHTTP(w, r)
	return w
}

// probeLines returns the sorted lines about the probes of single proxies.
func probeLines(scrape string) []string {
	return slices.Sorted(slices.Values(regexp.MustCompile(`.*healthcheck_(duration|failures).*`).FindAllString(scrape, -1)))
}

func TestSeriesOfProxiesAreWrittenAsByTheLibrary(t *testing.T) {
	for _, keys := range [][]string{nil, {"default/b", "default/a", "odd/\"\\\nä"}} {
		want := probeLines(scrape(t, withProbes(t, alone(metrics.Config{}), keys).Handler()))
		h := withProbes(t, metrics.Config{}, keys).Handler()
		for encoding, zipped := range map[string]bool{"": false, "gzip": true, "br, gzip;q=0.5": true, "gzip;q=0": false} {
			w := scrapeWith(t, h, "Accept-Encoding", encoding)
			if got := w.Header().Get("Content-Encoding"); got == "gzip" != zipped {
				t.Fatalf("%q gets the encoding %q", encoding, got)
			}
			text := w.Body.Bytes()
			if zipped {
				body, err := gzip.NewReader(w.Body)
				testenv.Check(t, err)
				text, err = io.ReadAll(body)
				testenv.Check(t, err)
			}
			if diff := cmp.Diff(want, probeLines(string(text))); diff != "" {
				t.Errorf("with %q (-library +handler):\n%s", encoding, diff)
			}
		}
	}
}

func TestProtobufHasTheSeriesOfProxies(t *testing.T) {
	h := withProbes(t, metrics.Config{}, []string{"default/a"}).Handler()
	w := scrapeWith(t, h, "Accept", "application/vnd.google.protobuf;proto=io.prometheus.client.MetricFamily;encoding=delimited")
	if kind := w.Header().Get("Content-Type"); !strings.Contains(kind, "protobuf") || !strings.Contains(w.Body.String(), "default/a") {
		t.Errorf("the answer of type %s lacks the proxy", kind)
	}
}

func TestScrapeAllocatesNothingPerProxy(t *testing.T) {
	const proxies = 5000
	allocations := func(n int) float64 {
		h := withProbes(t, metrics.Config{}, names(n)).Handler()
		return testing.AllocsPerRun(1, func() { scrapeWith(t, h, "Accept-Encoding", "identity") })
	}
	if few, many := allocations(1), allocations(proxies); many-few > proxies/2 {
		t.Errorf("a scrape of one proxy allocates %v times, and one of %d proxies %v times", few, proxies, many)
	}
}

func TestScrapeOfChosenNames(t *testing.T) {
	h := withProbes(t, metrics.Config{}, []string{"default/a"}).Handler()
	for name, series := range map[string]int{"proxyfleet_build_info": 1, "proxyfleet_healthcheck_failures_total": 2} {
		w := httptest.NewRecorder()
		h.ServeHTTP(w, httptest.NewRequestWithContext(t.Context(), http.MethodGet, "/metrics?name[]="+name, nil))
		if text := w.Body.String(); strings.Count(text, "\n"+name) != series || strings.Count(text, "# TYPE") != 1 {
			t.Errorf("a scrape of %s has:\n%s", name, text)
		}
	}
}
