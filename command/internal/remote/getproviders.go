package remote

import (
	"context"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"github.com/proxyfleet/fleet/command/internal/cli"
	"github.com/proxyfleet/fleet/command/internal/table"
	"github.com/proxyfleet/fleet/discovery/client"
)

func newGetProviders(c *connection) *cobra.Command {
	var flags listFlags
	cmd := &cobra.Command{
		Use:     "providers",
		Aliases: []string{"provider"},
		Short:   "List the providers, with the reason if one is not ready",
		Long: `get providers shows whether each provider's backend was reachable and usable at the last check. The status is Unknown
before the first check, and for providers that do not support checks.`,
		Example: `  proxyfleet get providers
  proxyfleet get providers -o json | jq '.providers[].targets[] | select(.ready | not)'`,
		Args:              cli.Args,
		ValidArgsFunction: cobra.NoFileCompletions,
		RunE:              func(cmd *cobra.Command, _ []string) error { return flags.run(cmd, c, listProviders) },
	}
	flags.add(cmd)
	return cmd
}

// listProviders lists the providers, with a row for each target that is not ready.
func listProviders(ctx context.Context, fleet *client.Client) (listing, error) {
	list, err := fleet.ListProviders(ctx)
	if err != nil {
		return listing{}, err
	}
	layout := table.Layout{
		Header: []string{"PROVIDER", "READY", "TARGETS", "LAST CHECK", "REASON"},
		Minor:  []string{"LAST CHECK", "TARGETS"},
		Prose:  []string{"REASON"},
		Status: "READY",
	}
	l := listing{document: list, layout: layout, empty: "No providers are configured."}
	counts := map[string]int{}
	for _, p := range list.Providers {
		counts[p.Ready]++
		state := fmt.Sprint(p.Ready, targets(p), troubles(time.Time{}, p)) // at a fixed time, so that growing ages are no change
		it := item{key: p.Name, name: p.Name, state: state, gone: []string{p.Name, "-", "-", "-", "it is no longer configured"}}
		cells := []string{p.Name, p.Ready, targets(p), ago(list.At, p.CheckedAt)}
		for _, trouble := range troubles(list.At, p) {
			it.rows = append(it.rows, append(cells, trouble))
			cells = make([]string, len(cells))
		}
		l.items = append(l.items, it)
	}
	l.summary = fmt.Sprintf("%d providers; ready: %s", list.Count, formatCounts(counts))
	return l, nil
}

// targets formats the number of ready targets.
func targets(p client.Provider) string {
	if len(p.Targets) == 0 {
		return "-"
	}
	ready := 0
	for _, t := range p.Targets {
		if t.Ready {
			ready++
		}
	}
	return fmt.Sprintf("%d/%d", ready, len(p.Targets))
}

// troubles describes each target that is not ready. It returns at least one text, which may be empty.
func troubles(now time.Time, p client.Provider) []string {
	var all []string
	for _, t := range p.Targets {
		if !t.Ready {
			all = append(all, fmt.Sprintf("%s, for %s: %s", t.Name, roughly(now.Sub(t.Since)), joined(t.Reason, t.Message)))
		}
	}
	switch {
	case len(all) > 0:
		return all
	case !p.CanCheck:
		return []string{"it has no check"}
	case len(p.Targets) == 0:
		return []string{"its first check has not ended"}
	}
	return []string{""}
}
