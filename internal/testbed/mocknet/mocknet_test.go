package mocknet_test

import (
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/proxyfleet/fleet/internal/testbed/mocknet"
)

func eachNetwork(t *testing.T, test func(*testing.T, *mocknet.Network)) {
	t.Run("loopback", func(t *testing.T) { test(t, mocknet.Loopback(t)) })
	t.Run("in memory", func(t *testing.T) {
		synctest.Test(t, func(t *testing.T) { test(t, mocknet.InMemory(t)) })
	})
}

func visitor(w http.ResponseWriter, r *http.Request) {
	host, _, _ := net.SplitHostPort(r.RemoteAddr)
	fmt.Fprint(w, host, r.Header.Get("Proxy-Authorization"))
}

// fetch returns the text of a page, or "failed".
func fetch(n *mocknet.Network, proxy, page string) string {
	client := http.Client{Transport: &http.Transport{
		Proxy:       func(*http.Request) (*url.URL, error) { return url.Parse(proxy) },
		DialContext: n.DialOwn, TLSClientConfig: mocknet.Trust(), DisableKeepAlives: true,
	}}
	response, err := client.Get(page)
	if err != nil {
		return "failed"
	}
	defer response.Body.Close()
	text, err := io.ReadAll(response.Body)
	if err != nil || response.StatusCode != http.StatusOK {
		return "failed"
	}
	return string(text)
}

func TestProxiesRelayFromTheirExit(t *testing.T) {
	for _, scheme := range []string{"http", "https", "socks5"} {
		for _, secure := range []bool{false, true} {
			t.Run(fmt.Sprint(scheme, " secure=", secure), func(t *testing.T) {
				eachNetwork(t, func(t *testing.T, n *mocknet.Network) {
					site := n.StartSite(mocknet.SiteConfig{Secure: secure}, http.HandlerFunc(visitor))
					p := n.StartProxy(mocknet.ProxyConfig{Scheme: scheme, Dial: n.From("127.0.0.9"), Admit: mocknet.Login("u", "p")})
					for login, want := range map[string]string{"u:p@": "127.0.0.9", "u:wrong@": "failed", "": "failed"} {
						if got := fetch(n, scheme+"://"+login+p.Address(), site.URL); got != want {
							t.Errorf("login %q: got %q, want %q", login, got, want)
						}
					}
					p.Kill()
					if got := fetch(n, scheme+"://u:p@"+p.Address(), site.URL); got != "failed" || p.Usage().Connections != 3 {
						t.Errorf("after Kill: got %q and %+v, want a failure and three connections", got, p.Usage())
					}
				})
			})
		}
	}
}

func TestFrontAnswersForEveryHost(t *testing.T) {
	eachNetwork(t, func(t *testing.T, n *mocknet.Network) {
		l := n.Listen(mocknet.AnyPort)
		n.Serve(l, n.Front(func(w http.ResponseWriter, r *http.Request) { io.WriteString(w, r.Host) }, nil))
		for host, want := range map[string]string{"shop.test": "shop.test", mocknet.DeadHost: "failed"} {
			if got := fetch(n, "http://"+l.Addr().String(), "http://"+host); got != want {
				t.Errorf("%s: got %q, want %q", host, got, want)
			}
		}
	})
}

func TestLoopbackResolvesNoNames(t *testing.T) {
	if _, err := mocknet.Loopback(t).Dial(t.Context(), "tcp", "shop.test:80"); err == nil || !strings.Contains(err.Error(), "outside") {
		t.Errorf("got %v, want a refusal without a look-up", err)
	}
}
