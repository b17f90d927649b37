package service_test

import (
	"testing"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/proxyfleet/fleet/internal/testbed/testenv"
	"github.com/proxyfleet/fleet/metrics"
	"github.com/proxyfleet/fleet/proxy"
	"github.com/proxyfleet/fleet/service"
)

func TestClosedServiceCanLeaveItsRegistry(t *testing.T) {
	registry := prometheus.NewRegistry()
	for range 2 {
		m, err := metrics.NewProcess(metrics.Config{Registerer: registry})
		testenv.Check(t, err)
		_, err = m.NewGateway()
		testenv.Check(t, err)
		s, err := service.New(service.Config{Fleet: "crawl", Store: proxy.NewMemory(proxy.MemoryConfig{Fleet: "crawl"}), Metrics: m})
		testenv.Check(t, err)
		testenv.Check(t, s.Close())
		m.Unregister()
		if left, _ := registry.Gather(); len(left) > 0 {
			t.Fatalf("%d series are left, such as %s", len(left), left[0].GetName())
		}
	}
}
