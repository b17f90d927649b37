package remote

import (
	"cmp"
	"context"
	"fmt"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/proxyfleet/fleet/command/internal/cli"
	"github.com/proxyfleet/fleet/discovery/client"
	"github.com/proxyfleet/fleet/traffic"
)

func newGetTargets(c *connection) *cobra.Command {
	var flags listFlags
	cmd := &cobra.Command{
		Use:     "targets",
		Aliases: []string{"target"},
		Short:   "List the busiest targets with their traffic, rules, learned paces and findings",
		Long: `targets lists the limits of each rule, and each target that has limited the rate within the last hour. LEARNED is
the time between two requests of one proxy now, and REFUSED AT the one that was too short for the site.
QUOTA is what the site has last stated, and RENEWED its reset. AT ONCE is the learned limit on the requests that one
proxy has under way.

The busiest targets have their traffic since the server started or the leader changed; "(other)" has the rest. USABLE
is the number of healthy proxies that are not in cooldown for the target, and do not fail to reach it. SIGNS are the
marks of block pages in the rule. STATE and FINDING sum up the last minute; "explain target/NAME" has the evidence and
the remedy. The row "(none)" is about the leases without a target. -o name leaves out "(none)" and "(other)".`,
		Example: "  proxyfleet get targets\n  proxyfleet get targets --watch",
		Args:    cli.Args,
		RunE: func(cmd *cobra.Command, _ []string) error {
			return flags.run(cmd, c, func(ctx context.Context, fleet *client.Client) (listing, error) {
				list, err := fleet.ListTargets(ctx)
				return targetListing(list), err
			})
		},
	}
	flags.add(cmd)
	return cmd
}

func targetListing(list client.TargetList) listing {
	header := slices.Concat([]string{"TARGET", "RULE", "LEARNED", "REFUSED AT", "SLOWED", "USABLE"}, trafficTitles(),
		[]string{"SIGNS", "STATE", "FINDING", "QUOTA", "RENEWED", "AT ONCE"})
	l := listing{document: list, header: header, empty: "No targets found.", summary: fmt.Sprintf("%d targets", len(list.Targets))}
	for _, t := range list.Targets {
		rule, pace := formatRule(t.Rule), cmp.Or(t.Learned, &client.Pace{})
		usable := usableProxies(t)
		last := append(trafficCells(t.Traffic, t.Traffic.Requests), formatSigns(t.Rule))
		last = append(last, diagnosisCells(t)...)
		quota, renewed, atOnce := formatQuota(t.Quota), formatReset(t.Quota), formatAtOnce(t.AtOnce)
		cells := func(learned string) []string {
			first := []string{t.Name, rule, learned, formatInterval(pace.RefusedAtSeconds), ago(list.At, pace.SlowedAt), usable}
			return slices.Concat(first, last, []string{quota, renewed, atOnce})
		}
		learned := formatInterval(pace.IntervalSeconds)
		l.items = append(l.items, item{key: t.Name, name: targetName(t), state: rule + learned + usable + row(last...) + quota + atOnce,
			rows: [][]string{cells(learned)}, gone: cells("ended")})
	}
	return l
}

// targetName returns the name by which other commands know a target. The rows that sum up others have none.
func targetName(t client.TargetInfo) string {
	if t.Name == "(none)" || t.Name == traffic.Other {
		return ""
	}
	return t.Name
}

func usableProxies(t client.TargetInfo) string {
	if t.UsableProxies == nil {
		return "-"
	}
	return fmt.Sprint(*t.UsableProxies)
}

// diagnosisCells returns the state of a target, and the kind of its first finding.
func diagnosisCells(t client.TargetInfo) []string {
	switch d := t.Diagnosis; {
	case d == nil:
		return []string{"-", "-"}
	case len(d.Findings) == 0:
		return []string{string(d.State), "-"}
	default:
		return []string{string(d.State), d.Findings[0].Kind}
	}
}

// formatRule returns the limits of a rule, which may be nil, as --rule takes them.
func formatRule(r *client.TargetRule) string {
	if r == nil {
		return "-"
	}
	var limits []string
	if r.IntervalSeconds > 0 {
		limits = append(limits, "interval="+formatInterval(r.IntervalSeconds))
	}
	if r.Rate > 0 {
		limits = append(limits, fmt.Sprint("rate=", r.Rate))
	}
	if r.MaxPerProxy > 0 {
		limits = append(limits, fmt.Sprint("maxPerProxy=", r.MaxPerProxy))
	}
	return cmp.Or(strings.Join(limits, ","), "unlimited")
}

// formatSigns returns the signs of a rule, which may be nil, as --rule takes them.
func formatSigns(r *client.TargetRule) string {
	r = cmp.Or(r, &client.TargetRule{})
	var signs []string
	if r.BlockedStatus > 0 {
		signs = append(signs, fmt.Sprint("blockedStatus=", r.BlockedStatus))
	}
	for _, field := range [][2]string{{"blockedHeader", r.BlockedHeader}, {"blockedRedirect", r.BlockedRedirect}, {"blockedText", r.BlockedText}} {
		if field[1] != "" {
			signs = append(signs, fmt.Sprintf("%s=%q", field[0], field[1]))
		}
	}
	return cmp.Or(strings.Join(signs, ","), "-")
}

func formatQuota(q *client.Quota) string {
	if q == nil {
		return "-"
	}
	return fmt.Sprintf("%d of %d left", q.Remaining, q.Limit)
}

// formatReset returns when a quota, which may be nil, is renewed.
func formatReset(q *client.Quota) string {
	if q == nil || q.ResetSeconds == 0 {
		return "-"
	}
	return "in " + formatInterval(math.Ceil(q.ResetSeconds))
}

func formatAtOnce(requests int) string {
	if requests == 0 {
		return "-"
	}
	return fmt.Sprint(requests)
}

func formatInterval(seconds float64) string {
	if seconds == 0 {
		return "-"
	}
	return cli.FormatDuration(time.Duration(seconds * float64(time.Second)).Round(time.Microsecond))
}
