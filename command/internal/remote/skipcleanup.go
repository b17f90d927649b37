package remote

import (
	"fmt"

	"github.com/spf13/cobra"

	"github.com/proxyfleet/fleet/command/internal/cli"
	"github.com/proxyfleet/fleet/discovery/client"
)

func newSkipCleanup() *cobra.Command {
	var c connection
	var namespace namespace
	cmd := &cobra.Command{
		Use:   "skip-cleanup NAME",
		Short: "Let a proxy be deleted without deleting its instance",
		Long: `skip-cleanup lets a proxy be removed without deleting its instance, for example when the provider no longer exists.
It takes effect when the proxy is deleted. You must delete any remaining resources yourself.`,
		Example:           `  proxyfleet skip-cleanup one`,
		Args:              cli.Args,
		ValidArgsFunction: c.completeProxies(&namespace),
		RunE: func(cmd *cobra.Command, args []string) error {
			in, name, err := c.findProxy(cmd.Context(), &namespace, args[0])
			if err != nil {
				return err
			}
			return c.call(func(fleet *client.Client) error {
				p, err := fleet.SkipCleanup(cmd.Context(), in, name)
				if err != nil {
					return err
				}
				when := "is forgotten"
				if !p.Deleting {
					when = "will be forgotten once it is deleted"
				}
				instance := "it has no instance"
				if p.InstanceID != "" {
					instance = fmt.Sprintf("instance %s of provider %s is left to you", p.InstanceID, p.Provider)
				}
				fmt.Fprintf(cmd.OutOrStdout(), "%s/%s %s; %s\n", p.Namespace, p.Name, when, instance)
				return nil
			})
		},
	}
	c.addFlags(cmd)
	namespace.addFlag(cmd.Flags())
	return cmd
}
