package proxyclient_test

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/proxyfleet/fleet/internal/testbed/testenv"
	"github.com/proxyfleet/fleet/metrics"
	"github.com/proxyfleet/fleet/proxyclient"
)

func TestRequestsReachTheCallersMetrics(t *testing.T) {
	standIn := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
	defer standIn.Close()
	m, err := metrics.NewProcess(metrics.Config{})
	testenv.Check(t, err)
	client, err := proxyclient.New(t.Context(), proxyclient.Config{Proxies: []string{standIn.URL}, ProbeURL: "http://probe.test/", Metrics: m})
	testenv.Check(t, err)
	defer client.Close()
	resp, err := client.Get("http://shop.test/")
	testenv.Check(t, err)
	resp.Body.Close()

	scrape := httptest.NewRecorder()
	m.Handler().ServeHTTP(scrape, httptest.NewRequest(http.MethodGet, "/", nil))
	if want := `proxyfleet_gateway_requests_total{result="ok"} 1`; !strings.Contains(scrape.Body.String(), want) {
		t.Errorf("no %s in:\n%s", want, scrape.Body)
	}
}
