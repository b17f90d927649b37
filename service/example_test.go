package service_test

import (
	"context"
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"os"
	"path/filepath"
	"time"

	"github.com/proxyfleet/fleet/discovery"
	"github.com/proxyfleet/fleet/discovery/client"
	"github.com/proxyfleet/fleet/lease"
	"github.com/proxyfleet/fleet/proxy"
	"github.com/proxyfleet/fleet/secret"
	"github.com/proxyfleet/fleet/service"
)

// A program embeds a fleet, declares a proxy, and serves the API to crawlers.
func ExampleNew() {
	dir, err := os.MkdirTemp("", "fleet")
	must(err)
	defer func() { must(os.RemoveAll(dir)) }()
	// This server stands in for a real proxy.
	forward := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusNoContent) }))
	defer forward.Close()
	address := netip.MustParseAddrPort(forward.Listener.Addr().String())

	token := secret.New("sesame")
	s, err := service.New(service.Config{
		Fleet:       "crawl",
		StateFile:   filepath.Join(dir, "fleet.db"),
		LeaseFile:   filepath.Join(dir, "fleet.leases.db"),
		HealthCheck: proxy.HealthCheck{URL: "http://target.test/"},
		API:         discovery.Config{Token: token},
	})
	must(err)
	defer s.Close()

	ctx, stop := context.WithCancel(context.Background())
	_, err = s.State().Put(ctx, proxy.Key{Namespace: "default", Name: "berlin"}, proxy.Declaration{Spec: proxy.Spec{
		Mode:     proxy.External,
		Endpoint: &proxy.Endpoint{Scheme: proxy.HTTP, Host: address.Addr().String(), Port: int32(address.Port())},
	}}, "example")
	must(err)
	stopped := make(chan error)
	go func() { stopped <- s.Run(ctx) }()

	api := httptest.NewTLSServer(s.Handler()) // or any other HTTP server
	crawler, err := client.New(client.Config{BaseURL: api.URL, Token: token, HTTPClient: api.Client()})
	must(err)
	grant, err := crawler.Acquire(ctx, lease.Request{Target: "shop.test", Wait: time.Minute})
	must(err)
	fmt.Println("leased", grant.Leases[0].Proxy.Name)

	api.Close()
	stop()
	must(<-stopped)
	// Output: leased berlin
}

func must(err error) {
	if err != nil {
		panic(err)
	}
}
