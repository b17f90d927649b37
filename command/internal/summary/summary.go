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
	"github.com/proxyfleet/fleet/internal/text/amount"
	"github.com/proxyfleet/fleet/lease"
	"github.com/proxyfleet/fleet/traffic"
)

// maxSites is the number of sites that have a row of their own, and maxFindings that of the findings below the table.
const maxSites, maxFindings = 10, 4

// Crawl is what a fleet knows of its targets.
type Crawl struct {
	Targets   []traffic.Row
	Paces     []lease.LearnedPace
	Rules     []lease.Rule
	Diagnoses []traffic.Diagnosis
}

// Print prints a table of the busiest sites and the sum of the others, and then the most important findings. Answers that are no
// pages and tunnels, whose pages are unknown, have columns if there were some.
func (c Crawl) Print(w io.Writer) {
	rows := busiest(c.Targets)
	var total traffic.Counts
	for _, r := range rows {
		total = total.Plus(r.Total)
	}
	table := tabwriter.NewWriter(w, 0, 0, 3, ' ', 0)
	line := func(tunnels, pageless any, cells ...any) {
		if total.Tunneled > 0 {
			cells = append(cells, tunnels)
		}
		if total.Pageless > 0 {
			cells = append(cells, pageless)
		}
		fmt.Fprintf(table, strings.Repeat("%v\t", len(cells)-1)+"%v\n", cells...)
	}
	line("TUNNELS", "3XX/4XX", "SITE", "PAGES", "REFUSALS", "FAILED", "PACE", "BYTES")
	for _, r := range rows {
		n := r.Total
		line(n.Tunneled, n.Pageless, cli.Printable(r.Name), n.Pages(), n.Bans+n.RateLimits, n.Requests-n.Successes, c.pace(r.Name),
			amount.Bytes(n.Sent+n.Received))
	}
	_ = table.Flush() // there is no other place to report it
	c.printFindings(w)
}

func (c Crawl) printFindings(w io.Writer) {
	var all []traffic.Finding
	for _, d := range c.Diagnoses {
		all = append(all, d.Findings...)
	}
	for _, f := range all[:min(len(all), maxFindings)] {
		cli.PrintFinding(w, f)
	}
	if more := len(all) - maxFindings; more > 0 {
		fmt.Fprintf(w, "\nFindings that are left out: %d\n", more)
	}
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
