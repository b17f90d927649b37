// Package command is the proxyfleet program but for the providers that it knows: those its main function brings. A program with
// other providers is another main function.
package command

import (
	"context"
	"io"
	"os"
	"os/signal"
	"syscall"

	"github.com/spf13/cobra"

	"github.com/proxyfleet/fleet/command/internal/cli"
	"github.com/proxyfleet/fleet/command/internal/remote"
	"github.com/proxyfleet/fleet/provider"
)

// ProviderType is a kind of provider that a configuration may name.
type ProviderType struct {
	// New opens a provider.
	New provider.Constructor
	// Outlives says that instances run on when this process has ended. The identity of the fleet, by which they are found
	// again, must then be declared.
	Outlives bool
	// InCluster says that instances are in the cluster whose objects the proxies are, where they are that: they then need no
	// identity that outlives the cluster.
	InCluster bool
}

// Main runs the program and returns its exit code. Types are the providers by the names of their types. The first interrupt
// or SIGTERM lets the program come to an end; the second ends it at once.
func Main(args []string, types map[string]ProviderType, stdout, stderr io.Writer) int {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	context.AfterFunc(ctx, stop) // the next signal does what signals do
	return cli.Execute(ctx, newRoot(types), args, stdout, stderr)
}

func newRoot(types map[string]ProviderType) *cobra.Command {
	root := &cobra.Command{
		Use:   "proxyfleet",
		Short: "Keep a fleet of forward proxies, and lease them to crawlers",
		Long: `proxyfleet keeps a fleet of forward proxies for web crawlers. It makes the proxies that YAML
documents declare, probes each through itself, and leases the healthy ones.

One command is the fleet, and stays in the foreground:

  proxyfleet run -f fleet.yaml

All others but validate, crds and version speak to a fleet that runs:

  proxyfleet get proxies
  curl -x "$(proxyfleet lease acquire --target example.com)" https://example.com/`,
	}
	root.AddCommand(newRun(types), newValidate(types), newCRDs(), newVersion())
	root.AddCommand(remote.Commands()...)
	return root
}
