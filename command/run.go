package command

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"sync"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/proxyfleet/fleet/command/internal/cli"
	"github.com/proxyfleet/fleet/command/internal/logging"
	"github.com/proxyfleet/fleet/internal/invalid"
)

const runHelp = `run keeps the fleet that lists or YAML documents declare.

With a COMMAND after "--", it waits for a healthy proxy, runs COMMAND through the fleet, prints a table of the sites, and
exits with the code of COMMAND. COMMAND gets http_proxy, https_proxy and a CA bundle. Loopback and the hosts of --direct
get no proxy. HTTPS to all hosts is inspected, so that each request has its own proxy; --gateway-inspect names fewer hosts,
or off. Cooldowns and paces are kept for the next run.
A crawler that logs in needs --gateway-user session=me.

A client that ignores the variables connects directly, without a proxy: aiohttp without trust_env=True, and the fetch of
Node before 22.21 and 24, which know NODE_USE_ENV_PROXY.

Without a command, run serves the HTTP API until it is interrupted.

A list (--proxies) has an existing proxy on each line: host:port, host:port:user:pass, user:pass@host:port or
scheme://user:pass@host:port. It may also be CSV or JSON, and be named by its URL.
With a list, or with --gateway-listen, run also serves one proxy address for the whole fleet: see "proxyfleet gateway --help".

The documents have the format of kubectl apply: the kinds Proxy, ProxyPool, ProxySource and Secret, and one
FleetConfiguration. They are applied at the start and whenever a file changes; an invalid edit changes nothing. Records
are kept in a state file, and leases in a lease file beside it, so the fleet continues after a crash.

Without a command, the first interrupt or SIGTERM drains the requests and then stops the fleet; the second ends the
process at once. Instances that outlive the process keep running. SIGHUP reads the files again, or, at a terminal, acts
as SIGTERM.`

const runExamples = `  # Run a crawler through the proxies of a list.
  proxyfleet run --proxies proxies.txt -- python crawl.py

  # Make one proxy address of a list, and use it from another terminal.
  proxyfleet run --proxies proxies.txt
  curl -x http://localhost:8888 https://example.com/

  # A fleet for this machine only; its state is in fleet.db.
  proxyfleet run -f fleet.yaml

  # A fleet for other machines, whose clients must send the token.
  proxyfleet run -f fleet.yaml --listen :8090 --token-file token --tls-cert-file cert.pem --tls-key-file key.pem`

const engineHelp = `

With --leases valkey://[USER@]HOST[:PORT]/NAME, leases are kept in Valkey or Redis, and survive the crash of a leader.
The scheme valkeys adds TLS. The password is PROXYFLEET_LEASES_PASSWORD, or in the file of ?password_file=FILE. Further
options: replicas=N (WAIT), master_set=NAME (Sentinel), addr=HOST:PORT, db, term, ca_file, cert_file and key_file.`

const clusterHelp = `

With --kubernetes, the proxies, their status and the Secrets are objects of a cluster. Several replicas may run: the
leader keeps the fleet, and all of them answer requests. A leader that ends in order hands its leases over.
"proxyfleet crds" prints the definitions that the cluster needs.`

const clusterExample = `

  # One of several replicas in a Kubernetes cluster. The file holds its FleetConfiguration.
  proxyfleet run --kubernetes -f fleet.yaml --listen :8090 --advertise-address "$POD_IP" --token-file token`

func newRun(p Program) *cobra.Command {
	o := runOptions{program: p}
	cmd := &cobra.Command{
		Use:     "run (--proxies FILE | -f FILE)... [flags] [-- COMMAND [ARG...]]",
		Short:   "Run a crawler through a fleet of proxies, or serve the fleet",
		Long:    runHelp,
		Example: runExamples,
		Args:    runArguments,
		RunE: func(cmd *cobra.Command, args []string) error {
			_, o.command = splitArguments(cmd, args)
			if err := o.complete(cmd.Flags()); err != nil {
				return err
			}
			if len(o.command) > 0 {
				return o.withExitCode(runWithCommand(cmd, o))
			}
			return o.withExitCode(runServer(cmd.Context(), o, logging.New(cmd.ErrOrStderr(), o.logFormat, o.logLevel)))
		},
	}
	if p.Cluster != nil {
		cmd.Long += clusterHelp
		cmd.Example += clusterExample
	}
	if p.LeaseEngine != nil {
		cmd.Long += engineHelp
	}
	cmd.SetFlagErrorFunc(explainFlagError)
	cmd.Flags().SortFlags = false
	o.addFlags(cmd.Flags())
	cli.CompleteFlag(cmd, "lease-policy", cli.Words(policyNames()...))
	cli.GroupFlags(cmd,
		cli.FlagGroup{Title: "Common flags", Names: "proxies file catch-direct direct gateway-user gateway-inspect rule proxies-scheme proxies-probe-url help"},
		cli.FlagGroup{Title: "Lists and documents", Names: "proxies-* fallback-proxies* byte-limit* secrets-dir documents-poll allow-delete invalid-exit-code"},
		cli.FlagGroup{Title: "Gateway", Names: "gateway-*"},
		cli.FlagGroup{Title: "Leases and cooldowns", Names: "lease-* max-lease-ttl *cooldown* exit-url"},
		cli.FlagGroup{Title: "Server", Names: "listen state leases token-file clients-file insecure-no-token allow-host tls-* health-workers shutdown-timeout"},
		cli.FlagGroup{Title: "Logs and metrics", Names: "log-* access-log metrics-listen trace-*"},
		cli.FlagGroup{Title: "Kubernetes", Names: "kubernetes " + strings.Join(o.clusterFlags, " ")},
		cli.FlagGroup{Title: "Providers and their instances", Names: "*"},
	)
	return cmd
}

// complete sets the defaults that depend on other flags, and validates all.
func (o *runOptions) complete(flags *pflag.FlagSet) error {
	if err := o.refuseOtherMode(flags); err != nil {
		return err
	}
	if len(o.command) > 0 {
		o.setCommandDefaults(flags)
	} else if len(o.lists) > 0 && o.gateway.listen == "" {
		o.gateway.listen = defaultGatewayAddress
	}
	if err := o.validate(); err != nil {
		return err
	}
	if !flags.Changed("cooldown-window") {
		o.service.Lease.CooldownWindow = 0 // the same length, but the store then learns paces
	}
	return nil
}

// withExitCode gives an error of the configuration the code of --invalid-exit-code. Wrong flags have a code of their own.
func (o *runOptions) withExitCode(err error) error {
	if !invalid.Is(err) || errors.As(err, new(*cli.UsageError)) {
		return err
	}
	return &cli.ExitError{Code: int(o.invalidExitCode), Err: err}
}

// server is a standalone server or a replica.
type server interface {
	// run serves until ctx ends or a part fails, and then closes the server. It is called once.
	run(ctx context.Context) error
	// reload asks the server to read its files again. It does not block, and may be called at any time.
	reload()
}

func openServer(ctx context.Context, o runOptions, log *slog.Logger) (server, error) {
	if o.kubernetes {
		return openReplica(ctx, o, log)
	}
	if o.usesEngine() {
		return openStandby(ctx, o, log)
	}
	return openStandalone(ctx, o, log)
}

// runServer opens a server and runs it until ctx ends.
func runServer(ctx context.Context, o runOptions, log *slog.Logger) error {
	ctx, reloads, stopHangups := handleHangups(ctx, log)
	defer stopHangups()
	s, err := openServer(ctx, o, log)
	switch {
	case errors.Is(err, context.Canceled):
		log.Info("ended before the fleet was open", "err", err)
		return nil
	case err != nil:
		return err
	}
	go forEachSignal(ctx, reloads, s.reload)
	logEnding := sync.OnceFunc(func() { log.Info("ending", "timeout", o.shutdownTimeout.String()) })
	stop := context.AfterFunc(ctx, logEnding)
	defer stop()
	err = runWithShutdownTimeout(ctx, o.shutdownTimeout, s.run)
	if ctx.Err() != nil {
		logEnding() // a quick exit must not lose the line
	}
	return err
}

// runWithShutdownTimeout calls run, and abandons it if it has not returned within timeout after ctx ended. That is safe, because
// the stored state survives a crash at any point.
func runWithShutdownTimeout(ctx context.Context, timeout time.Duration, run func(context.Context) error) error {
	ended := make(chan error, 1)
	go func() { ended <- run(ctx) }()
	select {
	case err := <-ended:
		return err
	case <-ctx.Done():
	}
	select {
	case err := <-ended:
		return err
	case <-time.After(timeout):
		return fmt.Errorf("could not end within %v (--shutdown-timeout), and gave up what was under way", timeout)
	}
}
