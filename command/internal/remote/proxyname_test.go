package remote

import (
	"strings"
	"testing"

	"github.com/proxyfleet/fleet/internal/testbed/testenv"
	"github.com/proxyfleet/fleet/lease"
	"github.com/proxyfleet/fleet/proxy"
)

func TestCommandsAcceptAProxyAsItIsShown(t *testing.T) {
	c := api(t)
	store := c.Proxies.(*proxy.Memory)
	for name, host := range map[string]string{"single": "2001:db8::1", "vendor-aaaa": "gate.test", "vendor-bbbb": "gate.test"} {
		p, err := store.Put(t.Context(), proxy.Key{Namespace: "crawl", Name: name}, proxy.Declaration{Spec: proxy.Spec{Provider: "cloud"}}, "test")
		testenv.Check(t, err)
		p.Status.Instance = proxy.Instance{Host: host, Port: 8080}
		_, err = store.UpdateStatus(t.Context(), p)
		testenv.Check(t, err)
	}
	for _, command := range []string{"explain", "get proxy", "drain", "retry", "skip-cleanup", "get cooldowns --proxy", "cooldown clear --proxy"} {
		for shown, want := range map[string]string{
			"[2001:db8::1]:8080": "single", "http://[2001:db8::1]:8080": "single", "gate.test:8080 (bbbb)": "vendor-bbbb",
			"gate.test:8080": "", "gate.test:1": "", "typo": "", "gate.test:8080:user:hunter2": "",
		} {
			got := calling(t, c, append(strings.Fields(command), shown)...)
			named := strings.Contains(got.stdout, want) || strings.Contains(command, "cooldown")
			if (got.code == 0) != (want != "") || !named || strings.Contains(got.stderr, "hunter2") {
				t.Errorf("%s %s: %+v", command, shown, got)
			}
		}
	}
}

func TestExplainFindsASite(t *testing.T) {
	c := api(t)
	var err error
	c.Leases, err = lease.NewMemory(lease.Config{Targets: []lease.Rule{{Name: "shop.test", Rate: 7}}})
	testenv.Check(t, err)
	for _, site := range []string{"shop.test", "WWW.shop.test", "https://www.shop.test/cart"} {
		if got := calling(t, c, "explain", site); got.code != 0 || !strings.Contains(got.stdout, "rate=7") {
			t.Errorf("%s: %+v", site, got)
		}
	}
}
