package proxyclient_test

import (
	"net/http"
	"testing"

	"github.com/proxyfleet/fleet/internal/testbed/mocknet"
	"github.com/proxyfleet/fleet/internal/testbed/testenv"
	"github.com/proxyfleet/fleet/lease/leasehttp"
	"github.com/proxyfleet/fleet/proxyclient"
)

func TestProbesTrustTheRootsOfBase(t *testing.T) {
	network := mocknet.Loopback(t)
	site := network.StartSite(mocknet.SiteConfig{Secure: true}, http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
	client, err := proxyclient.New(t.Context(), proxyclient.Config{
		Proxies:   []string{"https://" + network.StartProxy(mocknet.ProxyConfig{Scheme: "https"}).Address()},
		ProbeURL:  site.URL,
		Transport: leasehttp.Config{Base: &http.Transport{TLSClientConfig: mocknet.Trust()}},
	})
	testenv.Check(t, err)
	defer client.Close()
	_, err = client.Head(site.URL)
	testenv.Check(t, err)
}
