package kubernetes

import (
	"github.com/spf13/cobra"

	"github.com/proxyfleet/fleet/api/v1alpha1"
)

func newCRDs() *cobra.Command {
	return &cobra.Command{
		Use:   "crds",
		Short: "Print the Kubernetes CRDs",
		Long: `crds prints this release's CustomResourceDefinitions as YAML: Proxy, ProxyPool, ProxySource and ProviderHealth.
Apply them before you install or upgrade proxyfleet in a cluster.`,
		Example: `  proxyfleet crds | kubectl apply --server-side -f -`,
		Args:    cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			_, err := cmd.OutOrStdout().Write(v1alpha1.CRDs())
			return err
		},
	}
}
