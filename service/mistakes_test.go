package service_test

import (
	"log"
	"log/slog"
	"strings"
	"testing"

	"github.com/proxyfleet/fleet/lease"
	"github.com/proxyfleet/fleet/proxy"
	"github.com/proxyfleet/fleet/service"
)

// defaultLog collects what slog.Default gets. The test must not be parallel.
func defaultLog(t *testing.T) *strings.Builder {
	text, before := new(strings.Builder), log.Writer()
	log.SetOutput(text)
	t.Cleanup(func() { log.SetOutput(before) })
	return text
}

func TestMissedRuleWarnsWithoutLogger(t *testing.T) {
	for _, test := range []struct {
		rule, targets string
		logger        *slog.Logger
		want          int
	}{
		{"www.shop.test", "shop.test shop.test", nil, 1},
		{"shop.test", "www.shop.test", nil, 1},
		{"*.www.shop.test", "shop.test", nil, 1},
		{"https://Shop.test:443/cart", "shop.test", nil, 1},
		{"bücher.test", "xn--bcher-kva.test", nil, 1},
		{"www.shop.test", "shop.test", slog.New(slog.DiscardHandler), 0},
		{"www.shop.test", "www.shop.test shop.test", nil, 0},
		{"shop.co.uk", "other.co.uk shop.co.uk", nil, 0},
		{"*.shop.test", "shop.test", nil, 0},
	} {
		inLab(t, func(l *lab) {
			logged, c := defaultLog(l.t), l.install("p")
			c.Lease.Targets = []lease.Rule{{Name: test.rule}}
			c.Logger = test.logger
			s := l.start(c)
			for target := range strings.FieldsSeq(test.targets) {
				_, err := s.Leases().Acquire(l.t.Context(), lease.Request{Target: target})
				l.check(err)
			}
			if got := strings.Count(logged.String(), "WARN"); got != test.want {
				t.Errorf("rule %s, targets %s: got %d warnings, want %d: %s", test.rule, test.targets, got, test.want, logged)
			}
		})
	}
}

func TestStoreWithoutIdentityWarnsWithoutLogger(t *testing.T) {
	for _, test := range []struct {
		identity        string
		providers, want int
	}{{"", 1, 1}, {"", 0, 0}, {"my-fleet", 1, 0}} {
		inLab(t, func(l *lab) {
			logged, c := defaultLog(l.t), l.install("p")
			store := struct{ *proxy.Memory }{proxy.NewMemory(proxy.MemoryConfig{Fleet: test.identity})}
			l.run(service.Config{Fleet: c.Fleet, Store: store, Providers: c.Providers[:test.providers], ProviderTypes: c.ProviderTypes})
			if got := strings.Count(logged.String(), "MemoryConfig.Fleet"); got != test.want {
				t.Errorf("identity %q, %d providers: got %d warnings, want %d", test.identity, test.providers, got, test.want)
			}
		})
	}
}
