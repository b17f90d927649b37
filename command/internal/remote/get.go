package remote

import (
	"slices"

	"github.com/spf13/cobra"

	"github.com/proxyfleet/fleet/command/internal/cli"
	"github.com/proxyfleet/fleet/discovery/client"
)

func newGet() *cobra.Command {
	var c connection
	cmd := &cobra.Command{
		Use:        "get",
		Short:      "Show proxies, pools, leases, cooldowns, targets, clients and providers",
		SuggestFor: []string{"list", "ls", "show", "status"},
		Args:       cli.Args,
		RunE:       cli.RequireSubcommand,
	}
	c.addFlags(cmd)
	c.showWarnings(cmd)
	cmd.AddCommand(newGetProxies(&c), newGetProxy(&c), newGetPools(&c), newGetLeases(&c), newGetProviders(&c), newGetCooldowns(&c), newGetTargets(&c), newGetClients(&c))
	return cmd
}

// scope holds the flags that select proxies by namespace and attributes.
type scope struct {
	namespace namespace
	all       bool
	selector  map[string]string
}

func (s *scope) add(cmd *cobra.Command) {
	s.namespace.addFlag(cmd.Flags())
	cmd.Flags().BoolVarP(&s.all, "all-namespaces", "A", false, "include the proxies of all namespaces")
	addSelector(cmd.Flags(), &s.selector)
}

func (s *scope) filter() client.Filter {
	if s.all {
		return client.Filter{Attributes: s.selector}
	}
	return client.Filter{Namespace: s.namespace.name, Attributes: s.selector}
}

// withNamespace puts the namespace before the cells of a row if the list covers all namespaces.
func (s *scope) withNamespace(namespace string, cells []string) []string {
	if s.all {
		return slices.Insert(cells, 0, namespace)
	}
	return cells
}

// none describes an empty list of things.
func (s *scope) none(things string) string {
	text := "No " + things + " found"
	if len(s.selector) > 0 {
		text = "No " + things + " match the selector " + formatAttributes(s.selector)
	}
	if in := s.filter().Namespace; in != "" {
		text += " in namespace " + in + "; -A searches all namespaces"
	}
	return text + "."
}
