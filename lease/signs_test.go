package lease_test

import (
	"testing"

	"github.com/proxyfleet/fleet/lease"
)

func TestSignsAreThoseOfTheRuleThatApplies(t *testing.T) {
	m := newMemory(t, lease.Config{Targets: []lease.Rule{
		{Name: "*", Blocked: lease.Signs{Text: "any"}}, {Name: "*.shop", Blocked: lease.Signs{Text: "suffix"}},
		{Name: "eu.shop", Blocked: lease.Signs{Text: "exact"}}, {Name: "*.api.shop"},
	}})
	table, err := m.Signs(t.Context())
	for target, want := range map[string]string{
		"news": "any", "myshop": "any", "shop": "suffix", "a.eu.shop": "suffix", "eu.shop": "exact", "v1.api.shop": "", "": "",
	} {
		if got := table.Of(target).Text; got != want {
			t.Errorf("%q: got %q (%v), want %q", target, got, err, want)
		}
	}
}

func TestRulesWithoutSignsCostNoTable(t *testing.T) {
	m := newMemory(t, lease.Config{Targets: []lease.Rule{{Name: "shop", Rate: 1}}})
	if table, err := m.Signs(t.Context()); len(table) > 0 || err != nil {
		t.Errorf("got %v, %v", table, err)
	}
}
