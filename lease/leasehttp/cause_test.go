package leasehttp_test

import (
	"errors"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/proxyfleet/fleet/lease"
	"github.com/proxyfleet/fleet/lease/leasehttp"
)

func TestErrorNamesWhyNoProxyIsReady(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store, storeErr := lease.NewMemory(lease.Config{})
		transport, err := leasehttp.New(leasehttp.Config{Store: store})
		if err := errors.Join(storeErr, err); err != nil {
			t.Fatal(err)
		}
		const failure = "proxy_auth: the proxy refused the credentials"
		store.Set(lease.Candidate{Key: "default/a", Failure: failure})
		_, err = transport.RoundTrip(httptest.NewRequest(http.MethodGet, "http://shop.test/", nil))
		if err == nil || !strings.Contains(err.Error(), failure) {
			t.Errorf("got %v, want %q", err, failure)
		}
	})
}
