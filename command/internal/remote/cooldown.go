package remote

import (
	"cmp"
	"context"
	"fmt"
	"strconv"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/proxyfleet/fleet/command/internal/cli"
	"github.com/proxyfleet/fleet/discovery/client"
	"github.com/proxyfleet/fleet/lease"
)

func addCooldownFlags(cmd *cobra.Command, c *connection, f *lease.CooldownFilter) {
	flags := cmd.Flags()
	flags.StringVar(&f.Key, "proxy", "", "only those of the proxy `NAME`, or NAMESPACE/NAME")
	flags.StringVar(&f.Target, "target", "", "only those for the target with exactly this `NAME`")
	cli.CompleteFlag(cmd, "proxy", c.completeProxies(&namespace{name: "default", flag: &pflag.Flag{}}))
}

func newGetCooldowns(c *connection) *cobra.Command {
	var filter lease.CooldownFilter
	var flags listFlags
	cmd := &cobra.Command{
		Use:     "cooldowns",
		Aliases: []string{"cooldown"},
		Short:   "List which proxies are kept from which targets, and why",
		Long: `cooldowns lists the pairs of proxy and target for which a ban or a rate limit was reported. A pair is cooling
until its time has passed, and then half-open: one lease may try it.`,
		Example: "  proxyfleet get cooldowns\n  proxyfleet get cooldowns --target example.com",
		Args:    cli.Args,
		RunE: func(cmd *cobra.Command, _ []string) error {
			return flags.run(cmd, c, func(ctx context.Context, fleet *client.Client) (listing, error) {
				list, err := fleet.ListCooldowns(ctx, filter)
				return cooldownListing(list), err
			})
		},
	}
	flags.add(cmd)
	addCooldownFlags(cmd, c, &filter)
	return cmd
}

func cooldownListing(list client.CooldownList) listing {
	l := listing{document: list, header: []string{"PROXY", "TARGET", "STATE", "UNTIL", "REPORT", "REPORTED", "IN A ROW", "EXIT"},
		empty: "No cooldowns found.", summary: fmt.Sprintf("%d cooldowns", list.Count)}
	if n := len(list.Cooldowns); n < list.Count {
		l.warnings = []string{fmt.Sprintf("only the first %d are shown; --proxy and --target narrow the list", n)}
	}
	for _, c := range list.Cooldowns {
		cells := func(state string) []string {
			return []string{c.Proxy, cmp.Or(c.Target, "(all)"), state, stamp(c.Until), cmp.Or(c.Result, "-"), ago(list.At, c.Since),
				strconv.Itoa(c.InARow), cmp.Or(c.Exit, "-")}
		}
		name := c.Proxy + " " + c.Target
		l.items = append(l.items, item{key: name + " " + c.Exit, name: name, state: c.State + stamp(c.Until), rows: [][]string{cells(c.State)}, gone: cells("ended")})
	}
	return l
}

func newCooldown() *cobra.Command {
	var c connection
	cmd := &cobra.Command{Use: "cooldown", Short: "Undo cooldowns", Args: cli.Args, RunE: cli.RequireSubcommand}
	c.addFlags(cmd)
	cmd.AddCommand(newCooldownClear(&c))
	return cmd
}

func newCooldownClear(c *connection) *cobra.Command {
	var filter lease.CooldownFilter
	var all bool
	cmd := &cobra.Command{
		Use:   "clear",
		Short: "End cooldowns at once",
		Long: `clear ends cooldowns, for example after a crawler has mistaken pages for bans. The next ban then counts as a
first one. "proxyfleet get cooldowns" with the same --proxy and --target shows what it would end.

Without --proxy, it also forgets the learned paces of those targets. The number that it prints does not include them.`,
		Example: "  proxyfleet cooldown clear --target example.com\n  proxyfleet cooldown clear --proxy one\n  proxyfleet cooldown clear --all",
		Args:    cli.Args,
		RunE: func(cmd *cobra.Command, _ []string) error {
			for _, name := range []string{"proxy", "target"} {
				if flag := cmd.Flag(name); flag.Changed && flag.Value.String() == "" {
					return cli.Usagef("--%s is empty: give it a value, or leave it out", name)
				}
			}
			if unfiltered := filter == (lease.CooldownFilter{}); unfiltered != all {
				return cli.Usagef("choose the cooldowns either with --proxy and --target, or with --all")
			}
			return c.call(func(fleet *client.Client) error {
				n, err := fleet.ClearCooldowns(cmd.Context(), filter)
				if err == nil {
					fmt.Fprintf(cmd.OutOrStdout(), "cooldowns cleared: %d\n", n)
				}
				return err
			})
		},
	}
	addCooldownFlags(cmd, c, &filter)
	cmd.Flags().BoolVar(&all, "all", false, "those of all proxies and targets")
	return cmd
}
