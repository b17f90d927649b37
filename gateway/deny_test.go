package gateway_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/proxyfleet/fleet/gateway"
	"github.com/proxyfleet/fleet/traffic"
)

func TestDeniedHostTakesNoLeaseAndIsNoFailure(t *testing.T) {
	var o observer
	eachKind(t, func(f *fixture, request string) {
		f.working("a")
		f.equal("denied", f.ask("", strings.Replace(request, "shop.test", "WWW.Ads.test", 1)), 403)
		f.equal("grants", &f.store.Grants, "")
		f.stop()
		f.equal("counts", o.ledger.Summary().Total, traffic.Counts{})
	}, o.observe, func(c *gateway.Config) { c.Deny = []string{"*.ads.test"} })
	virtual(t, func(f *fixture) {
		f.equal("the gateway's own host", f.ask("session=s", "GET http://proxyfleet.invalid/"), 200)
	}, func(c *gateway.Config) { c.Deny = []string{"*"} })
}

func TestParseDenyList(t *testing.T) {
	const list = "\ufeff[Adblock Plus]\r\n! Title: ads\r\n\r\n# hosts\n127.0.0.1 localhost localhost.localdomain\n::1 ip6-localhost\nfe80::1%lo0 localhost\n" +
		"0.0.0.0 0.0.0.0\n0.0.0.0\ta.test b_1.test # two\nc.test\n*.d.test\n||e.test^\n||zip^\n0.0.0.0 f.test#why\n192.0.2.1"
	got, err := gateway.ParseDenyList([]byte(list))
	if diff := cmp.Diff([]string{"a.test", "b_1.test", "*.c.test", "*.d.test", "*.e.test", "*.zip", "f.test", "192.0.2.1"}, got); diff != "" || err != nil {
		t.Error(diff, err)
	}
	for _, line := range []string{"https://a.test/", "a.test##.banner", "||a.test^$third-party", "@@||a.test^", "a.test b.test", "0.0.0.0 a.test/x", "com", "*", "<html>"} {
		if _, err := gateway.ParseDenyList([]byte("ok.test\n" + line)); err == nil || !strings.Contains(err.Error(), "line 2") {
			t.Errorf("%s: got %v", line, err)
		}
	}
}

func BenchmarkDenyList(b *testing.B) {
	for _, n := range []int{20_000, 200_000} {
		var list []byte
		for i := range n {
			list = fmt.Appendf(list, "0.0.0.0 ads%d.test\n", i)
		}
		b.Run(fmt.Sprint(n), func(b *testing.B) {
			for b.Loop() {
				must(gateway.ParseDenyList(list))
			}
		})
	}
}
