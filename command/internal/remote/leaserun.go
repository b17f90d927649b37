package remote

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/url"
	"os"
	"os/exec"
	"strings"
	"sync"

	"github.com/spf13/cobra"

	"github.com/proxyfleet/fleet/command/internal/child"
	"github.com/proxyfleet/fleet/command/internal/cli"
	"github.com/proxyfleet/fleet/discovery/client"
	"github.com/proxyfleet/fleet/internal/request/keeper"
	"github.com/proxyfleet/fleet/lease"
)

// leaseVariable holds the ID of the lease in the environment of the command.
const leaseVariable = "PROXYFLEET_LEASE"

func newLeaseRun(c *connection) *cobra.Command {
	var r lease.Request
	cmd := &cobra.Command{
		Use:   "run [flags] -- COMMAND [ARG...]",
		Short: "Run a command through a leased proxy",
		Long: `lease run acquires a proxy, runs COMMAND, renews the lease while it runs, and then releases the lease. If it cannot get a
lease, it exits with 1 without starting COMMAND. Otherwise it forwards signals and exits with COMMAND's exit code.

COMMAND gets these variables, the first four also in upper case:

  http_proxy, https_proxy, all_proxy   the URL of the proxy; socks5h for SOCKS5, so that the proxy resolves names
  no_proxy                             the host of --server: requests to any port of that host bypass the proxy
  PROXYFLEET_LEASE, PROXYFLEET_SERVER  the lease ID and the server URL, for "proxyfleet lease report"

A program that ignores these variables connects directly. If the lease is lost, run prints a warning, and COMMAND
keeps using the same proxy.`,
		Example: `  proxyfleet lease run --target example.com -- curl https://example.com/
  proxyfleet lease run --selector region=eu --wait 1m -- python crawl.py`,
		RunE: func(cmd *cobra.Command, args []string) error {
			if len(args) == 0 {
				return cli.Usagef("name the command to run, as in: %s -- curl https://example.com/", cmd.CommandPath())
			}
			return c.call(func(fleet *client.Client) error { return runLeased(cmd, fleet, c.server, r, args) })
		},
	}
	cmd.Flags().SetInterspersed(false) // flags after COMMAND are its own
	addRequestFlags(cmd.Flags(), &r)
	return cmd
}

// runLeased holds a lease for as long as the command args runs.
func runLeased(cmd *cobra.Command, fleet *client.Client, server string, r lease.Request, args []string) error {
	serverURL, err := url.Parse(server)
	if err != nil {
		return err
	}
	if err := child.Find(args[0], args[1:]...); err != nil { // fail before a long wait for a lease
		return err
	}
	grant, err := acquire(cmd.Context(), fleet, r)
	if err != nil {
		return cli.Interrupted(cmd.Context(), err)
	}
	l := grant.Leases[0]
	uninterrupted := context.WithoutCancel(cmd.Context()) // the command may outlast a signal
	defer flushOrWarn(uninterrupted, fleet, cmd.ErrOrStderr())
	defer warningKeeper(fleet, cmd.ErrOrStderr()).Keep(uninterrupted, l).Release()

	process := exec.CommandContext(uninterrupted, args[0], args[1:]...)
	process.Env = append(os.Environ(), leaseEnvironment(l, serverURL)...)
	process.Stdin, process.Stdout, process.Stderr = cmd.InOrStdin(), cmd.OutOrStdout(), cmd.ErrOrStderr()
	return child.Run(cmd.Context(), process)
}

// leaseEnvironment returns the variables that send a program's requests through the proxy of a lease.
func leaseEnvironment(l lease.Lease, server *url.URL) []string {
	if l.Proxy.Scheme == "socks5" {
		l.Proxy.Scheme = "socks5h"
	}
	proxy := documentOf(l).Proxy.URL
	env := []string{leaseVariable + "=" + l.ID, cli.ServerVariable + "=" + server.String()}
	for name, value := range map[string]string{"http_proxy": proxy, "https_proxy": proxy, "all_proxy": proxy, "no_proxy": server.Hostname()} {
		env = append(env, strings.ToUpper(name)+"="+value, name+"="+value) // Windows keeps the last spelling
	}
	return env
}

// warningKeeper only prints failures, because the exit code belongs to the command.
func warningKeeper(store lease.Store, stderr io.Writer) *keeper.Keeper {
	var printing sync.Mutex // the keeper calls from several goroutines
	return &keeper.Keeper{Store: store, Failed: func(_ lease.Lease, call string, err error) {
		printing.Lock()
		defer printing.Unlock()
		switch {
		case keeper.Lost(err):
			cli.PrintError(stderr, fmt.Errorf("the lease is lost, and the command keeps using the same proxy: %w", err))
		case call == "renew":
			cli.PrintError(stderr, fmt.Errorf("cannot renew the lease, retrying: %w", err))
		default:
			cli.PrintError(stderr, fmt.Errorf("cannot %s the lease: %w", call, err))
		}
	}}
}

// flushOrWarn waits for a release that the client repeats, as when the server restarts.
func flushOrWarn(ctx context.Context, fleet *client.Client, stderr io.Writer) {
	ctx, cancel := context.WithTimeout(ctx, keeper.CallTimeout)
	defer cancel()
	if fleet.Flush(ctx) != nil {
		cli.PrintError(stderr, errors.New("giving up: the lease stays taken until it expires"))
	}
}
