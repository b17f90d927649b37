package remote

import (
	"cmp"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"github.com/proxyfleet/fleet/command/internal/cli"
	"github.com/proxyfleet/fleet/discovery/client"
)

func newDrain() *cobra.Command {
	var c connection
	var namespace namespace
	var timeout time.Duration
	var undo bool
	cmd := &cobra.Command{
		Use:   "drain NAME",
		Short: "Take a proxy out of service gracefully",
		Long: `drain stops new leases on a proxy and returns immediately. Open connections finish, and sticky sessions move to
another proxy. A pool member is then replaced; any other proxy stays out of service until --undo.
NAME may also be the proxy's HOST:PORT.`,
		Example:           "  proxyfleet drain one --timeout 10m\n  proxyfleet drain one --undo",
		Args:              cli.Args,
		ValidArgsFunction: c.completeProxies(&namespace),
		RunE: func(cmd *cobra.Command, args []string) error {
			in, name, err := c.findProxy(cmd.Context(), &namespace, args[0])
			switch {
			case err != nil:
				return err
			case undo && cmd.Flags().Changed("timeout"):
				return cli.Usagef("--undo takes no --timeout")
			case timeout <= 0:
				return cli.Usagef("--timeout must be positive")
			}
			return c.call(func(fleet *client.Client) (err error) {
				var p client.Proxy
				if undo {
					p, err = fleet.Undrain(cmd.Context(), in, name)
				} else {
					p, err = fleet.Drain(cmd.Context(), in, name, timeout)
				}
				if err == nil {
					fmt.Fprintf(cmd.OutOrStdout(), "%s/%s is %s\n", p.Namespace, p.Name, cmp.Or(draining(p), "not draining"))
				}
				return err
			})
		},
	}
	c.addFlags(cmd)
	namespace.addFlag(cmd.Flags())
	cli.DurationVar(cmd.Flags(), &timeout, "timeout", 30*time.Minute, "stop renewing open leases after `DURATION`")
	cmd.Flags().BoolVar(&undo, "undo", false, "return the proxy to service")
	return cmd
}

// draining describes the drain of a proxy, or returns "".
func draining(p client.Proxy) string {
	switch {
	case !p.Draining:
		return ""
	case p.DrainEnd.IsZero():
		return "draining: no new leases"
	}
	return "draining: no new leases, and no renewals after " + p.DrainEnd.Format(time.RFC3339)
}
