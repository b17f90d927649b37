package remote

import (
	"fmt"

	"github.com/spf13/cobra"

	"github.com/proxyfleet/fleet/command/internal/cli"
	"github.com/proxyfleet/fleet/discovery/client"
)

func newRetry() *cobra.Command {
	var c connection
	var namespace namespace
	cmd := &cobra.Command{
		Use:   "retry NAME",
		Short: "Retry a failed proxy immediately",
		Long: `retry skips the backoff of a proxy that could not be created, and tries again immediately. Use it after you have
fixed the cause.`,
		Example:           `  proxyfleet retry one`,
		Args:              cli.Args,
		ValidArgsFunction: c.completeProxies(&namespace),
		RunE: func(cmd *cobra.Command, args []string) error {
			in, name, err := c.findProxy(cmd.Context(), &namespace, args[0])
			if err != nil {
				return err
			}
			return c.call(func(fleet *client.Client) error {
				p, err := fleet.Retry(cmd.Context(), in, name)
				if err == nil {
					fmt.Fprintf(cmd.OutOrStdout(), "%s/%s is tried again\n", p.Namespace, p.Name)
				}
				return err
			})
		},
	}
	c.addFlags(cmd)
	namespace.addFlag(cmd.Flags())
	return cmd
}
