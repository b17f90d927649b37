package proxyclient_test

import (
	"net/http"
	"strings"
	"testing"
	"testing/synctest"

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

func TestListFileWithOwnDialer(t *testing.T) {
	for _, list := range []string{
		"127.0.0.1:1",
		"# bought in May\r\n127.0.0.1:1\r\n\r\n// end",
		"\ufeffport;ip\n1;127.0.0.1\n;\n",
		"\xff\xfe" + strings.Join(strings.Split("# May\n127.0.0.1:1\n", ""), "\x00") + "\x00",
	} {
		synctest.Test(t, func(t *testing.T) {
			base := &http.Transport{DialContext: mocknet.InMemory(t).Everywhere(func(http.ResponseWriter, *http.Request) {})}
			client, err := proxyclient.New(t.Context(), proxyclient.Config{
				Proxies: strings.Split(list, "\n"), ProbeURL: "http://probe.test/", Transport: leasehttp.Config{Base: base},
			})
			testenv.Check(t, err)
			defer client.Close()
			_, err = client.Head("http://shop.test/")
			testenv.Check(t, err)
		})
	}
}
