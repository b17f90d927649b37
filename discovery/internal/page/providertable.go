package page

import (
	"cmp"
	"fmt"
	"maps"
	"net/url"
	"slices"

	"github.com/proxyfleet/fleet/provider/monitor"
)

// The bounds of the table of providers.
const (
	providerRows = 50
	troubleRows  = 5 // targets of one provider that are not ready
)

// providerRow is a provider in its table.
type providerRow struct {
	Name, Href     string
	Tone, Verdict  string
	Ready, Proxies string
	Held           string // instances held by the deletion limit
	Troubles       []why  // targets that are not ready
	More           int    // others that are not
}

// providerTable lists the configured providers, and those that only a proxy names.
func (f *Fleet) providerTable(s summary) []providerRow {
	results := map[string]monitor.Result{}
	if f.Providers != nil {
		for _, r := range f.Providers() {
			results[r.Provider] = r
		}
	}
	all := map[string]int{}
	for name := range results {
		all[name] = 0
	}
	maps.Copy(all, s.proxies)
	held := map[string]int{}
	if f.Held != nil {
		held = f.Held()
	}
	var rows []providerRow
	for _, name := range slices.Sorted(maps.Keys(all)) {
		row := providerRow{
			Name: clip(name, 63), Href: "./?q=" + url.QueryEscape(clip(name, 63)) + "#proxies",
			Ready: grouped(s.ready[name]), Proxies: grouped(all[name]),
		}
		if n := held[name]; n > 0 {
			row.Held = plural(n, "instance")
		}
		result, configured := results[name]
		row.setCheck(result, configured || f.Providers == nil)
		rows = append(rows, row)
	}
	slices.SortStableFunc(rows, func(a, b providerRow) int { return cmp.Compare(len(b.Troubles), len(a.Troubles)) })
	return firstN(rows, providerRows)
}

// setCheck fills in the result of the last check.
func (p *providerRow) setCheck(r monitor.Result, configured bool) {
	for _, t := range r.Targets {
		switch {
		case t.Ready:
		case len(p.Troubles) == troubleRows:
			p.More++
		default:
			p.Troubles = append(p.Troubles, why{
				Reason: clip(t.Target, 63) + ": " + clip(t.Reason, 63), Message: clip(t.Message, 300), Since: at(t.Since),
			})
		}
	}
	down := len(r.Targets) - r.Ready()
	switch {
	case !configured:
		p.Tone, p.Verdict = "bad", "Not configured"
	case down > 0:
		p.Tone, p.Verdict = "bad", fmt.Sprintf("%d of %s not ready", down, plural(len(r.Targets), "target"))
	case len(r.Targets) > 0:
		p.Tone, p.Verdict = "good", plural(len(r.Targets), "target")+" ready"
	case r.CanCheck:
		p.Tone, p.Verdict = "busy", "Not checked yet"
	default:
		p.Tone, p.Verdict = "idle", "No check"
	}
}
