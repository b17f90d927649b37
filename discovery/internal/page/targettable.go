package page

import (
	"cmp"
	"net/url"
	"slices"
	"strings"

	"github.com/proxyfleet/fleet/lease"
)

const (
	targetRows    = 50 // rules on the fleet's page
	coolingPerRow = 5  // proxies that a row names
)

// targetTable shows the rules for targets, those with the most proxies in cooldown first.
type targetTable struct {
	Rows []targetRow
	More int
}

type targetRow struct {
	Name, Grants, Bans, RateLimits, Waits string
	Cooling                               []proxyLink
	More                                  int
}

type proxyLink struct{ Name, Href string }

func (f *Fleet) targetTable() targetTable {
	if f.Targets == nil {
		return targetTable{}
	}
	all := slices.SortedStableFunc(slices.Values(f.Targets()), func(a, b lease.TargetStats) int { return cmp.Compare(len(b.Cooling), len(a.Cooling)) })
	rows := showEach(firstN(all, targetRows), targetRowOf)
	return targetTable{rows, len(all) - len(rows)}
}

func targetRowOf(s lease.TargetStats) targetRow {
	cooling := showEach(firstN(s.Cooling, coolingPerRow), func(key string) proxyLink {
		return proxyLink{strings.TrimPrefix(key, "default/"), (&url.URL{Path: "proxies/" + key}).String()}
	})
	return targetRow{
		Name: clip(s.Name, 256), Grants: grouped(int(s.Grants)), Bans: grouped(int(s.Bans)), RateLimits: grouped(int(s.RateLimits)),
		Waits: grouped(int(s.Waits)), Cooling: cooling, More: len(s.Cooling) - len(cooling),
	}
}
