package listsource_test

import (
	"context"
	"fmt"
	"log"
	"net/http"
	"net/http/httptest"

	"github.com/proxyfleet/fleet/manifest"
	"github.com/proxyfleet/fleet/proxy"
	"github.com/proxyfleet/fleet/service"
)

// A service follows a list at a URL through the controller of this package.
func Example() {
	if err := follow(context.Background()); err != nil {
		log.Fatal(err)
	}
	// Output: the source url-1 has the proxy
}

func follow(ctx context.Context) error {
	// These servers stand in for a proxy, and for the vendor that lists it.
	standIn := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusNoContent) }))
	defer standIn.Close()
	vendor := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { fmt.Fprintln(w, standIn.URL) }))
	defer vendor.Close()

	lists := manifest.Lists{URLs: []string{vendor.URL}, AllowInternal: true, HealthCheck: proxy.HealthCheck{URL: "http://probe.test/"}}
	s, err := service.Start(ctx, service.Config{Documents: service.Documents{Sources: manifest.Sources{Lists: lists}}})
	if err != nil {
		return err
	}
	defer s.Close()
	if err := s.WaitForProxies(ctx); err != nil {
		return err
	}
	for key := range s.ProxySources() {
		fmt.Println("the source", key.Name, "has the proxy")
	}
	return nil
}
