package remote

import (
	"context"
	"fmt"
	"io"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/proxyfleet/fleet/command/internal/cli"
	"github.com/proxyfleet/fleet/discovery/client"
)

func newGetPools(c *connection) *cobra.Command {
	var flags listFlags
	var s scope
	cmd := &cobra.Command{
		Use:               "pools",
		Aliases:           []string{"pool"},
		Short:             "List the pools, with what each does next",
		Long:              "pools lists each pool with its Ready and desired members, its instance hours, and what it does next.",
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
	l := listing{
		document: list, empty: s.none("pools"), summary: fmt.Sprintf("%d pools", list.Count),
		header: s.withNamespace("NAMESPACE", []string{"NAME", "READY", "LEAVING", "MAX", "HOURS", "LIMITED", "NEXT"}),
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

// explainPool explains the pool that an argument pool/NAME names. It reports false for other arguments, and for one that names a
// proxy in the namespace "pool".
func explainPool(cmd *cobra.Command, c *connection, in *namespace, called string, output *format) (isPool bool, err error) {
	name, isPool := strings.CutPrefix(called, "pool/")
	if !isPool {
		return false, nil
	}
	err = c.call(func(fleet *client.Client) error {
		if _, err := fleet.GetProxy(cmd.Context(), "pool", name); err == nil && (!in.flag.Changed || in.name == "pool") {
			isPool = false
			return nil
		}
		list, err := fleet.ListPools(cmd.Context())
		switch i := slices.IndexFunc(list.Pools, func(p client.Pool) bool { return p.Namespace == in.name && p.Name == name }); {
		case err != nil:
			return err
		case i < 0:
			return fmt.Errorf("there is no pool %q in namespace %s; \"get pools -A\" lists all", name, in.name)
		case output.isDocument():
			return output.print(cmd.OutOrStdout(), list.Pools[i])
		default:
			return printPool(cmd.OutOrStdout(), list.Pools[i])
		}
	})
	return isPool, err
}

func printPool(w io.Writer, p client.Pool) error {
	var b strings.Builder
	row := func(title, format string, args ...any) {
		fmt.Fprintln(&b, cli.Printable(fmt.Sprintf("  %-17s", title)+fmt.Sprintf(format, args...)))
	}
	fmt.Fprint(&b, cli.Printable(fmt.Sprintf("Pool %s/%s has %d of %d members Ready. It %s.", p.Namespace, p.Name, p.Ready, p.Desired, p.Next)), "\n\n")
	row("Provider", "%s", p.Provider)
	row("Size", "replicas %d, maxInstances %d", p.Replicas, p.MaxInstances)
	row("Members", "%d, of which %d are due for replacement; %d more are leaving", p.Members, p.Due, p.Leaving)
	row("Instance hours", "%.1f", p.InstanceHours)
	for _, c := range p.Conditions {
		row(c.Type, "%s, %s", c.Status, reason(c))
	}
	for _, zone := range slices.Sorted(maps.Keys(p.Resting)) {
		row("No capacity", "%s rests until %s", zone, p.Resting[zone].Format(time.RFC3339))
	}
	_, err := io.WriteString(w, b.String())
	return err
}
