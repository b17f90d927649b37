package page

import (
	"cmp"
	"net/url"
	"slices"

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

// linkTo returns the link to the page of a proxy. The host's own address has no record, and so no page.
func linkTo(root, key, label string) proxyLink {
	if key == lease.DirectKey {
		return proxyLink{Name: "direct (no proxy)"}
	}
	return proxyLink{label, root + (&url.URL{Path: "proxies/" + key}).String()}
}

func (f *Fleet) targetTable() targetTable {
	if f.Targets == nil {
		return targetTable{}
	}
	all := slices.SortedStableFunc(slices.Values(f.Targets()), func(a, b lease.TargetStats) int { return cmp.Compare(len(b.Cooling), len(a.Cooling)) })
	rows := showEach(firstN(all, targetRows), f.targetRow)
	return targetTable{rows, len(all) - len(rows)}
}

func (f *Fleet) targetRow(s lease.TargetStats) targetRow {
	var cooling []proxyLink
	for i, label := range f.Labels(firstN(s.Cooling, coolingPerRow)...) {
		cooling = append(cooling, linkTo("", s.Cooling[i], label))
	}
	return targetRow{
		Name: clip(s.Name, 256), Grants: grouped(int(s.Grants)), Bans: grouped(int(s.Bans)), RateLimits: grouped(int(s.RateLimits)),
		Waits: grouped(int(s.Waits)), Cooling: cooling, More: len(s.Cooling) - len(cooling),
	}
}
