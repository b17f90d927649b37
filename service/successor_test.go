package service_test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/proxyfleet/fleet/provider/providertest"
	"github.com/proxyfleet/fleet/proxy"
	"github.com/proxyfleet/fleet/traffic"
)

func TestNewInstanceInheritsNoTraffic(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, _ := start(t, newConfig(t, new(providertest.Memory)))
		key := proxy.Key{Namespace: "default", Name: "one"}
		count := func(want int64) {
			t.Helper()
			e := traffic.Entry{Key: traffic.Key{Proxy: key.String()}, Counts: traffic.Counts{Requests: 1}}
			check(t, s.Traffic().AddTraffic(t.Context(), traffic.Batch{Entries: []traffic.Entry{e}}))
			time.Sleep(10 * time.Minute)
			if got := s.Traffic().Proxy(key.String()).Requests; got != want {
				t.Errorf("the proxy has %d requests, want %d", got, want)
			}
		}
		count(1)
		count(2)
		check(t, s.State().Delete(t.Context(), key))
		time.Sleep(10 * time.Minute)
		count(1) // a tunnel that ends after its proxy
		check(t, declare(t, s))
		time.Sleep(time.Minute)
		count(1)
		if total := s.Traffic().Summary().Total.Requests; total != 4 {
			t.Errorf("the total has %d requests, want 4", total)
		}
	})
}
