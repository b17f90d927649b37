package remote

import (
	"io"

	"github.com/spf13/cobra"

	"github.com/proxyfleet/fleet/command/internal/cli"
	"github.com/proxyfleet/fleet/discovery/client"
)

func newCA() *cobra.Command {
	var c connection
	cmd := &cobra.Command{
		Use:   "ca",
		Short: "Print the certificate that clients of an inspecting gateway must trust",
		Long: `ca prints the certificate with which "run --gateway-inspect" signs for inspected hosts, without its key.
Give it to your crawlers only, and not to the trust store of a machine.`,
		Example: "  proxyfleet ca > ca.pem\n  curl --cacert ca.pem -x http://localhost:8888 https://example.com/",
		Args:    cli.Args,
		RunE: func(cmd *cobra.Command, _ []string) error {
			return c.call(func(fleet *client.Client) error {
				certificate, err := fleet.CA(cmd.Context())
				if err == nil {
					_, err = io.WriteString(cmd.OutOrStdout(), certificate)
				}
				return err
			})
		},
	}
	c.addFlags(cmd)
	return cmd
}
