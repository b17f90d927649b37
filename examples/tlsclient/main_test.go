package main

import (
	"compress/gzip"
	"crypto/tls"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/proxyfleet/fleet/internal/testbed/mocknet"
	"github.com/proxyfleet/fleet/lease"
	"github.com/proxyfleet/fleet/lease/leasehttp"
	"github.com/proxyfleet/fleet/proxyclient"
)

// isChrome looks for what crypto/tls never sends: a GREASE value as the first cipher suite, and compression of certificates.
func isChrome(hello *tls.ClientHelloInfo) bool {
	const compressCertificate = 27
	return hello.CipherSuites[0]&0x0f0f == 0x0a0a && slices.Contains(hello.Extensions, compressCertificate)
}

// The site answers the fifth request with a compressed block page.
func TestSiteSeesTheHandshakeOfTheLibrary(t *testing.T) {
	for _, major := range []int{1, 2} {
		t.Run(fmt.Sprint("HTTP", major), func(t *testing.T) {
			var handshakes, requests atomic.Int32
			site := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				if r.ProtoMajor != major || !strings.HasPrefix(r.RemoteAddr, "127.0.62.") {
					t.Errorf("a request in %s from %s", r.Proto, r.RemoteAddr)
				}
				if version := chrome(nil).profile.GetClientHelloId().Version; !strings.Contains(r.UserAgent(), " Chrome/"+version+".") {
					t.Errorf("the User-Agent %q with the handshake of Chrome %s", r.UserAgent(), version)
				}
				w.Header().Set("Content-Encoding", "gzip")
				body := gzip.NewWriter(w)
				defer body.Close()
				io.WriteString(body, "page")
				if requests.Add(1) == 5 {
					io.WriteString(body, ": Are you human?")
				}
			}))
			site.EnableHTTP2 = major == 2
			site.TLS = &tls.Config{GetConfigForClient: func(hello *tls.ClientHelloInfo) (*tls.Config, error) {
				handshakes.Add(1)
				if !isChrome(hello) {
					t.Errorf("a handshake with the suites %x and the extensions %d", hello.CipherSuites, hello.Extensions)
				}
				return nil, nil
			}}
			site.StartTLS()
			defer site.Close()

			network := mocknet.Loopback(t)
			config := proxyclient.Config{
				ProbeURL:  network.StartSite(mocknet.SiteConfig{}, http.HandlerFunc(func(http.ResponseWriter, *http.Request) {})).URL,
				Rules:     []lease.Rule{{Name: "*", Blocked: lease.Signs{Text: "Are you human?"}}},
				Transport: leasehttp.Config{TLSTransport: chrome(mocknet.Trust().RootCAs).newTransport},
			}
			for i, scheme := range []string{"http", "socks5", "http"} {
				p := network.StartProxy(mocknet.ProxyConfig{Scheme: scheme, Dial: network.From(fmt.Sprint("127.0.62.", i+1))})
				config.Proxies = append(config.Proxies, scheme+"://"+p.Address())
			}
			var out strings.Builder
			if err := run(t.Context(), config, slices.Repeat([]string{site.URL}, 30), &out); err != nil {
				t.Fatal(err)
			}
			if pages := strings.Count(out.String(), "200 "+site.URL+" 4 "); pages != 30 || handshakes.Load() > 6 {
				t.Errorf("%d pages after %d handshakes, want 30 after at most 6:\n%s", pages, handshakes.Load(), &out)
			}
		})
	}
}
