package remote

import (
	"context"
	"fmt"
	"slices"
	"strconv"

	"github.com/spf13/cobra"

	"github.com/proxyfleet/fleet/command/internal/cli"
	"github.com/proxyfleet/fleet/command/internal/table"
	"github.com/proxyfleet/fleet/discovery/client"
)

func newGetPools(c *connection) *cobra.Command {
	var flags listFlags
	var s scope
	cmd := &cobra.Command{
		Use:               "pools",
		Aliases:           []string{"pool"},
		Short:             "List the pools and their next actions",
		Long:              "get pools lists each pool with its Ready and desired members, its instance hours, and what it does next.",
		Example:           "  proxyfleet get pools\n  proxyfleet get pools -A -o json",
		Args:              cli.Args,
		ValidArgsFunction: cobra.NoFileCompletions,
		RunE:              func(cmd *cobra.Command, _ []string) error { return flags.run(cmd, c, s.listPools) },
	}
	flags.add(cmd)
	s.namespace.addFlag(cmd.Flags())
	cmd.Flags().BoolVarP(&s.all, "all-namespaces", "A", false, "include the pools of all namespaces")
	return cmd
}

func (s *scope) listPools(ctx context.Context, fleet *client.Client) (listing, error) {
	list, err := fleet.ListPools(ctx)
	if err != nil {
		return listing{}, err
	}
	list.Pools = slices.DeleteFunc(list.Pools, func(p client.Pool) bool { return !s.all && p.Namespace != s.namespace.name })
	list.Count = len(list.Pools)
	layout := table.Layout{
		Header: s.withNamespace("NAMESPACE", []string{"NAME", "READY", "LEAVING", "MAX", "HOURS", "LIMITED", "NEXT"}),
		Minor:  []string{"HOURS", "LEAVING", "MAX", "LIMITED"},
		Prose:  []string{"NEXT"},
	}
	l := listing{
		document: list, empty: s.none("pools"), summary: fmt.Sprintf("%d pools", list.Count),
		layout: layout,
	}
	for _, p := range list.Pools {
		cells := []string{p.Name, fmt.Sprintf("%d/%d", p.Ready, p.Desired), strconv.Itoa(p.Leaving), strconv.Itoa(int(p.MaxInstances)),
			fmt.Sprintf("%.1f", p.InstanceHours), limitOf(p), p.Next}
		l.items = append(l.items, item{
			key: p.Namespace + "/" + p.Name, name: "pool/" + p.Name, state: fmt.Sprint(cells[:4], cells[5:]),
			rows: [][]string{s.withNamespace(p.Namespace, cells)},
			gone: s.withNamespace(p.Namespace, []string{p.Name, "-", "-", "-", "-", "-", "it is removed"}),
		})
	}
	return l, nil
}

func limitOf(p client.Pool) string {
	for _, c := range p.Conditions {
		if c.Type == "Limited" && c.Status == "True" {
			return c.Reason
		}
	}
	return "-"
}
