package service_test

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/proxyfleet/fleet/pool"
	"github.com/proxyfleet/fleet/provider/providertest"
	"github.com/proxyfleet/fleet/proxy"
)

func TestPoolKeepsItsBudgetOverRestart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newConfig(t, &providertest.Memory{})
		s, stop := start(t, c)
		spec := pool.Spec{Template: proxy.Spec{Provider: "lab"}, Replicas: new(int32(3)), MaxInstances: 3, CreatesPerHour: 2}
		check(t, s.Pools().Put(t.Context(), proxy.Key{Namespace: "default", Name: "eu"}, spec, "test"))
		time.Sleep(time.Minute)
		stop()
		s, _ = start(t, c)
		for want, got := range map[string]string{
			`"desired":3,"members":2,"ready":2`:            request(s.Handler(), "GET", "/v1/pools", "").Body.String(),
			"createsPerHour":                               request(s.Handler(), "GET", "/", "").Body.String(),
			`proxyfleet_pool_limited{pool="default/eu"} 1`: request(s.MetricsHandler(), "GET", "/metrics", "").Body.String(),
		} {
			if !strings.Contains(got, want) {
				t.Errorf("want %s in:\n%.2000s", want, got)
			}
		}
	})
}
