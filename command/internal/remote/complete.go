package remote

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/proxyfleet/fleet/command/internal/cli"
	"github.com/proxyfleet/fleet/discovery/client"
)

// completionTimeout bounds how long a shell waits for the server.
const completionTimeout = 3 * time.Second

// completeProxies completes the name of a proxy, as NAME in the namespace of the flag and as NAMESPACE/NAME elsewhere.
func (c *connection) completeProxies(n *namespace) cobra.CompletionFunc {
	return c.complete(func(ctx context.Context, fleet *client.Client, typed string) (names []string, err error) {
		proxies, err := fleet.ListProxies(ctx, client.Filter{})
		for _, p := range proxies {
			switch here := p.Namespace == n.name; {
			case here && !strings.Contains(typed, "/"):
				names = append(names, p.Name)
			case here || !n.flag.Changed:
				names = append(names, p.Namespace+"/"+p.Name)
			}
		}
		return names, err
	})
}

func (c *connection) completeProviders() cobra.CompletionFunc {
	return c.complete(func(ctx context.Context, fleet *client.Client, _ string) (names []string, err error) {
		list, err := fleet.ListProviders(ctx)
		for _, p := range list.Providers {
			names = append(names, p.Name)
		}
		return names, err
	})
}

// complete completes a flag or the only argument with names from the server. If the server fails, it offers nothing.
func (c *connection) complete(list func(ctx context.Context, fleet *client.Client, typed string) ([]string, error)) cobra.CompletionFunc {
	return func(cmd *cobra.Command, args []string, typed string) ([]string, cobra.ShellCompDirective) {
		fleet, err := c.dial()
		if err != nil || len(args) > 0 {
			return nil, cobra.ShellCompDirectiveNoFileComp
		}
		ctx, cancel := context.WithTimeout(cmd.Context(), completionTimeout)
		defer cancel()
		names, err := list(ctx, fleet, typed)
		if err != nil {
			return nil, cobra.ShellCompDirectiveNoFileComp
		}
		names = slices.DeleteFunc(names, func(name string) bool { return !strings.HasPrefix(name, typed) || cli.Printable(name) != name })
		slices.SortFunc(names, compareNatural)
		return names, cobra.ShellCompDirectiveNoFileComp | cobra.ShellCompDirectiveKeepOrder
	}
}
