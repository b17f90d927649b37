package service_test

import (
	"context"
	"errors"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/proxyfleet/fleet/health"
	"github.com/proxyfleet/fleet/metrics"
	"github.com/proxyfleet/fleet/proxy"
	"github.com/proxyfleet/fleet/service"
)

func TestLeasingGoesOnWhileTheProbeURLsRefuseAll(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store := proxy.NewMemory(proxy.MemoryConfig{})
		for _, name := range []string{"a", "b", "c"} {
			spec := proxy.Spec{Mode: proxy.External, Endpoint: &proxy.Endpoint{Scheme: proxy.SOCKS5H, Host: "proxy.example", Port: 1080}}
			if _, err := store.Put(t.Context(), proxy.Key{Namespace: "default", Name: name}, proxy.Declaration{Spec: spec}, "test"); err != nil {
				t.Fatal(err)
			}
		}
		series, err := metrics.NewProcess(metrics.Config{})
		if err != nil {
			t.Fatal(err)
		}
		var recovered atomic.Bool
		s, err := service.New(service.Config{
			Fleet: "test", Store: store, Metrics: series,
			HealthCheck: proxy.HealthCheck{URLs: []string{"https://first.example", "https://second.example"}},
			Health: health.Config{Prober: health.ProberFunc(func(context.Context, health.Target) health.Result {
				if recovered.Load() {
					return health.Result{OK: true}
				}
				return health.Result{Party: health.PartyStatus, StatusCode: http.StatusTooManyRequests}
			})},
		})
		if err != nil {
			t.Fatal(err)
		}
		done := make(chan error)
		go func() { done <- s.Run(t.Context()) }()
		t.Cleanup(func() {
			if err := errors.Join(<-done, s.Close()); err != nil {
				t.Error(err)
			}
		})
		expect := func(h http.Handler, method, path, text string, want bool) {
			t.Helper()
			w, r := httptest.NewRecorder(), httptest.NewRequestWithContext(t.Context(), method, "http://localhost"+path, strings.NewReader("{}"))
			r.Header.Set("Content-Type", "application/json")
			h.ServeHTTP(w, r)
			if w.Code/100 != 2 || strings.Contains(w.Body.String(), text) != want {
				t.Errorf("%s %s: status %d; it should contain %q: %v\n%.1000s", method, path, w.Code, text, want, w.Body)
			}
		}
		for _, suspect := range []bool{true, false} {
			recovered.Store(!suspect)
			time.Sleep(5 * time.Minute)
			expect(s.Handler(), http.MethodPost, "/v1/leases", "socks5h://proxy.example:1080", true)
			expect(s.Handler(), http.MethodGet, "/v1/proxies", proxy.ReasonProbeURLSuspect, suspect)
			expect(s.Handler(), http.MethodGet, "/", "second.example", suspect)
			expect(series.Handler(), http.MethodGet, "/metrics", "proxyfleet_healthcheck_url_suspect_proxies 3", suspect)
		}
	})
}
