// Package summary prints what a crawl has got from each site.
package summary

import (
	"cmp"
	"fmt"
	"io"
	"slices"
	"strings"
	"text/tabwriter"
	"time"

	"github.com/proxyfleet/fleet/command/internal/cli"
	"github.com/proxyfleet/fleet/internal/amount"
	"github.com/proxyfleet/fleet/lease"
	"github.com/proxyfleet/fleet/traffic"
)

// maxSites is the number of sites that have a row of their own.
const maxSites = 10

// Crawl is what a fleet knows of its targets.
type Crawl struct {
	Targets []traffic.Row
	Paces   []lease.LearnedPace
	Rules   []lease.Rule
}

// Print prints a table of the busiest sites, and the sum of the others. It has a column for tunnels if there were some, because
// the pages in them are unknown.
func (c Crawl) Print(w io.Writer) {
	rows := busiest(c.Targets)
	tunnels := slices.ContainsFunc(rows, func(r traffic.Row) bool { return r.Total.Tunneled > 0 })
	table := tabwriter.NewWriter(w, 0, 0, 3, ' ', 0)
	line := func(cells ...any) {
		if tunnels {
			fmt.Fprintf(table, "%v\t%v\t%v\t%v\t%v\t%v\t%v\n", cells...)
		} else {
			fmt.Fprintf(table, "%v\t%v\t%v\t%v\t%v\t%v\n", cells[:6]...)
		}
	}
	line("SITE", "PAGES", "REFUSALS", "FAILED", "PACE", "BYTES", "TUNNELS")
	for _, r := range rows {
		n := r.Total
		line(cli.Printable(r.Name), n.Successes-n.Tunneled, n.Bans+n.RateLimits, n.Requests-n.Successes, c.pace(r.Name),
			amount.Bytes(n.Sent+n.Received), n.Tunneled)
	}
	_ = table.Flush() // there is no other place to report it
}

func busiest(targets []traffic.Row) (rows []traffic.Row) {
	other := traffic.Row{Name: traffic.Other}
	byRequests := func(a, b traffic.Row) int { return cmp.Compare(b.Total.Requests, a.Total.Requests) }
	for _, t := range slices.SortedStableFunc(slices.Values(targets), byRequests) {
		if len(rows) < maxSites && t.Name != traffic.Other {
			rows = append(rows, t)
		} else {
			other.Total = other.Total.Plus(t.Total)
		}
	}
	if other.Total != (traffic.Counts{}) {
		rows = append(rows, other)
	}
	return rows
}

// pace returns the time between two requests of one address: learned, or by a rule.
func (c Crawl) pace(target string) string {
	interval := c.rule(target).Interval
	if i := slices.IndexFunc(c.Paces, func(p lease.LearnedPace) bool { return p.Target == target }); i >= 0 {
		interval = max(interval, c.Paces[i].Interval)
	}
	if interval == 0 || target == traffic.Other {
		return "-"
	}
	if interval >= time.Second {
		interval = interval.Round(100 * time.Millisecond)
	}
	return cli.FormatDuration(interval.Round(time.Millisecond))
}

// rule returns the rule that applies to a target, as [lease.Rule] defines it, or the zero value.
func (c Crawl) rule(target string) lease.Rule {
	names := []string{target}
	for suffix := target; suffix != ""; _, suffix, _ = strings.Cut(suffix, ".") {
		names = append(names, "*."+suffix)
	}
	for _, name := range append(names, "*") {
		if i := slices.IndexFunc(c.Rules, func(r lease.Rule) bool { return r.Name == name }); i >= 0 {
			return c.Rules[i]
		}
	}
	return lease.Rule{}
}
