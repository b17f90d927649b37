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
		Short: "Print the CA certificate for TLS inspection",
		Long: `ca prints the CA certificate that the gateway uses for TLS inspection (MITM), without the private key.
A renewed CA follows it, and takes over when the old one expires, or immediately at a restart.
Configure only your crawlers to trust it; do not add it to the system trust store.`,
		Example: "  proxyfleet ca > ca.pem\n  curl --cacert ca.pem -x http://127.0.0.1:8888 https://example.com/",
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
