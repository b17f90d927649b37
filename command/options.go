package command

import (
	"cmp"
	"errors"
	"log/slog"
	"strings"
	"time"

	"github.com/spf13/pflag"

	"github.com/proxyfleet/fleet"
	"github.com/proxyfleet/fleet/command/internal/cli"
	"github.com/proxyfleet/fleet/command/internal/logging"
	"github.com/proxyfleet/fleet/health"
	"github.com/proxyfleet/fleet/proxy"
	"github.com/proxyfleet/fleet/service"
)

// runOptions are the flags of run.
type runOptions struct {
	program Program

	kubernetes   bool
	clusterFlags []string // the names of the flags that need --kubernetes

	command []string // after "--"
	user    string   // of its proxy URL
	direct  []string // the hosts that it reaches without a proxy, for [destination.ParseSet]

	catchDirect bool

	documents
	leases          string
	documentsPoll   time.Duration
	invalidExitCode uint8

	listen            string
	tokenFile         string
	clientsFile       string
	allowedHosts      []string
	insecureNoToken   bool
	certFile, keyFile string
	shutdownTimeout   time.Duration

	gateway gatewayFlags

	logFormat     logging.Format
	logLevel      slog.Level
	metricsListen string

	service service.Config // the fields that flags set directly
	policy  policy

	ruleWarnings  []string
	byteLimitWait bool
}

func (o *runOptions) addFlags(flags *pflag.FlagSet) {
	o.documents.addFlags(flags)
	flags.StringVar(&o.leases, "leases", "", "`FILE` of leases and cooldowns, or the URL of an engine (default: the state file's name with the extension .leases.db)")
	cli.DurationVar(flags, &o.documentsPoll, "documents-poll", time.Second, "polling interval of the files; a change is applied when two polls agree")
	flags.Uint8Var(&o.invalidExitCode, "invalid-exit-code", cli.ExitFailure, "exit with `CODE` if the configuration is invalid or rejected, so that a supervisor need not restart")
	if o.program.Cluster != nil {
		o.addClusterFlags(flags)
	}
	o.addProcessFlags(flags)
	o.gateway.addFlags(flags, "gateway-", defaultGatewayAddress+" with --proxies, else off")
	flags.StringVar(&o.user, "gateway-user", "", "user `NAME` in the proxy URL of COMMAND, such as session=me for a crawler that logs in, or region=eu")
	flags.StringSliceVar(&o.direct, "direct", nil,
		"`HOSTS` that COMMAND reaches without a proxy, besides loopback: names, *.example.com, addresses or 10.1.0.0/16, with commas; may be repeated")
	flags.BoolVar(&o.catchDirect, "catch-direct", false, "lead the connections of COMMAND through the proxies even if it ignores https_proxy; needs Linux, and sudo fails below it")
	o.addLeaseFlags(flags)
	o.addIntervalFlags(flags)
	o.addProviderFlags(flags)
}

func (o *runOptions) addClusterFlags(flags *pflag.FlagSet) {
	flags.BoolVar(&o.kubernetes, "kubernetes", false, "keep the Proxy objects of a Kubernetes cluster, instead of documents; -f then holds a FleetConfiguration at most, and the flags of lists and local files are rejected")
	var mode pflag.FlagSet
	o.program.Cluster.AddFlags(&mode)
	mode.VisitAll(func(f *pflag.Flag) {
		flags.AddFlag(f)
		o.clusterFlags = append(o.clusterFlags, f.Name)
	})
}

func (o *runOptions) addProcessFlags(flags *pflag.FlagSet) {
	flags.StringVar(&o.listen, "listen", "127.0.0.1:8090", "`ADDRESS` of the HTTP API; port 0 takes a free one, as a run with a command does")
	flags.StringVar(&o.tokenFile, "token-file", "", "`FILE` with the tokens that clients may send, one per line; changes apply at once (default: the value of PROXYFLEET_TOKEN)")
	flags.BoolVar(&o.insecureNoToken, "insecure-no-token", false, "let other machines in without a token")
	flags.StringArrayVar(&o.allowedHosts, "allow-host", nil, "`NAME` of a reverse proxy under which a server without a token may be read, or *; may be repeated")
	o.addServingFlags(flags)
	flags.BoolVar(&o.service.Health.TraceProbes, "trace-health-probes", false, "make a span of each probe, where OTEL_* variables ask for spans")
	flags.IntVar(&o.service.Health.Workers, "health-workers", health.DefaultWorkers, "`N` probes may run at once")
	flags.StringVar(&o.service.ExitURL, "exit-url", "", "`URL` that answers with the client's IP address, to observe the exit of each proxy (default: exitURL of the FleetConfiguration)")
}

// addServingFlags adds the flags that the command gateway has, too.
func (o *runOptions) addServingFlags(flags *pflag.FlagSet) {
	flags.StringVar(&o.clientsFile, "clients-file", "", "`FILE` with lines NAME ROLE TOKEN; the roles are gateway, lease, read and admin; changes apply at once")
	flags.StringVar(&o.certFile, "tls-cert-file", "", "`FILE` with the TLS certificate to serve with, read again when it changes; an invalid pair leaves the last one in use (default: no TLS)")
	flags.StringVar(&o.keyFile, "tls-key-file", "", "`FILE` with the key of that certificate")
	cli.DurationVar(flags, &o.shutdownTimeout, "shutdown-timeout", 30*time.Second, "how long a clean shutdown may take; the gateway has a quarter of it, API requests half")

	flags.StringVar(&o.metricsListen, "metrics-listen", "", "`ADDRESS` of /metrics, /healthz and /readyz, without a token (default: off)")
	o.logFormat = logging.Auto
	flags.TextVar(&o.logFormat, "log-format", o.logFormat, "`FORMAT` of the log: text or json; auto is text at a terminal, else json")
	flags.TextVar(&o.logLevel, "log-level", o.logLevel, "least `LEVEL` that is logged: debug, info, warn or error")
}

func (o *runOptions) addLeaseFlags(flags *pflag.FlagSet) {
	l := &o.service.Lease
	cli.DurationVar(flags, &l.DefaultTTL, "lease-ttl", 5*time.Minute, "TTL of a lease whose request names none")
	cli.DurationVar(flags, &l.MaxTTL, "max-lease-ttl", time.Hour, "longest TTL that may be asked for")
	cli.DurationVar(flags, &l.CooldownWindow, "cooldown-window", 10*time.Minute, "cooldown of a proxy for a target after a first ban; giving it turns learning of paces off, so a 429 starts it too")
	flags.Float64Var(&l.CooldownFactor, "cooldown-factor", 2, "each further ban in a row makes the cooldown `N` times longer; 1 keeps it as it is")
	cli.DurationVar(flags, &l.MaxCooldown, "max-cooldown", 6*time.Hour, "longest cooldown after bans in a row")
	flags.Func("rule", "`NAME,FIELD=VALUE,...` limits a target, such as example.com,interval=200ms or *,maxPerProxy=2; may be repeated", o.addRule)
	flags.Func("byte-limit", "`SIZE/PERIOD` that all proxies may carry per day or month (UTC), or those with some attributes, as in 5GB/month,fallback=true; may be repeated", o.addByteLimit)
	flags.BoolVar(&o.byteLimitWait, "byte-limit-wait", false, "let COMMAND go on when a limit per month has closed all proxies; otherwise it is ended, and the run fails")
	flags.TextVar(&o.policy, "lease-policy", o.policy,
		"`POLICY` by which proxies are offered: fewest-active, spread, fastest or random (default: spread for the gateway, leasehttp and Scrapy, else fewest-active)")
}

// addProviderFlags adds the flags of provider checks and garbage collection.
func (o *runOptions) addProviderFlags(flags *pflag.FlagSet) {
	checks, gc := &o.service.Checks, &o.service.GC
	cli.DurationOrOffVar(flags, &checks.Interval, "provider-check-interval", time.Minute, "time from one check of all providers to the next, at least 10s; 0 is off")
	cli.DurationVar(flags, &checks.Timeout, "provider-check-timeout", 0, "how long a check may take (default: 15s, or the interval if that is shorter)")
	cli.DurationVar(flags, &gc.Interval, "gc-interval", 10*time.Minute, "time until the first search for orphans, and between two: instances that no proxy holds")
	cli.DurationVar(flags, &gc.MinAge, "gc-min-age", 10*time.Minute, "how old an orphan must be to be deleted")
}

func (o *runOptions) addIntervalFlags(flags *pflag.FlagSet) {
	i, d := &o.service.Intervals, fleet.Intervals{}.WithDefaults()
	cli.DurationVar(flags, &i.ProvisioningPoll, "provisioning-poll", d.ProvisioningPoll, "polling interval of an instance that is being created")
	cli.DurationVar(flags, &i.DeletionPoll, "deletion-poll", d.DeletionPoll, "polling interval of an instance that is being deleted")
	cli.DurationVar(flags, &i.DriftPoll, "drift-poll", d.DriftPoll, "polling interval of an instance that runs")
	cli.DurationVar(flags, &i.Requeue, "requeue-interval", d.Requeue, "delay before the next automatic step")
	cli.DurationVar(flags, &i.Call, "call-timeout", d.Call, "timeout of each call of a provider")
	cli.DurationVar(flags, &i.FirstRetry, "first-retry", d.FirstRetry, "time until the second attempt; it doubles with each one")
	cli.DurationVar(flags, &i.LastRetry, "last-retry", d.LastRetry, "longest time between two attempts")
	cli.DurationVar(flags, &i.QuotaRetry, "quota-retry", d.QuotaRetry, "time until the next attempt after a quota error")
	cli.DurationVar(flags, &i.PermanentRetry, "permanent-retry", d.PermanentRetry, "time until the next attempt after a permanent error")
	cli.DurationVar(flags, &i.Stable, "stable-after", d.Stable, "time after which an instance that still runs counts as a success")
	cli.DurationVar(flags, &i.Drain, "drain-timeout", d.Drain, "how long a proxy that is to be replaced waits for its open leases")
}

// minCheckInterval is the shortest interval that the monitor accepts.
const minCheckInterval = 10 * time.Second

// refuseOtherMode refuses flags that would have no effect: the cluster's without --kubernetes, and the files' with it.
func (o *runOptions) refuseOtherMode(flags *pflag.FlagSet) error {
	names, why := o.clusterFlags, "only with --kubernetes"
	if o.kubernetes {
		names = []string{"state", "secrets-dir", "allow-delete", "documents-poll", "proxies", "proxies-scheme", "proxies-probe-url",
			"proxies-max-leases", "proxies-rotating", "proxies-probe-interval", "proxies-max-entries", "proxies-refresh", "proxies-allow-internal",
			"fallback-proxies", "fallback-proxies-rotating"}
		why = "only without --kubernetes: there, proxies, Secrets and state are objects of the cluster, and a list is a ProxySource"
	}
	var given []string
	for _, name := range names {
		if flags.Changed(name) {
			given = append(given, "--"+name)
		}
	}
	switch len(given) {
	case 0:
		return nil
	case 1:
		return cli.Usagef("%s has a meaning %s", given[0], why)
	}
	return cli.Usagef("%s have a meaning %s", strings.Join(given, ", "), why)
}

// validate refuses flags that do not go together.
func (o *runOptions) validate() error {
	if err := o.validateCommand(); err != nil {
		return err
	}
	if err := o.validateSource(); err != nil {
		return err
	}
	if err := o.validateServing(); err != nil {
		return err
	}
	if err := proxy.ValidateURL("--exit-url", o.service.ExitURL); err != nil {
		return cli.Usagef("%v", err)
	}
	checks, intervals := o.service.Checks, o.service.Intervals
	switch {
	case o.invalidExitCode == 0:
		return cli.Usagef("--invalid-exit-code must be 1 to 255")
	case o.service.Health.Workers < 1:
		return cli.Usagef("--health-workers must be at least 1")
	case checks.Interval > 0 && checks.Interval < minCheckInterval:
		return cli.Usagef("--provider-check-interval must be at least %s, or 0 for off", cli.FormatDuration(minCheckInterval))
	case checks.Interval > 0 && checks.Timeout > checks.Interval:
		return cli.Usagef("--provider-check-timeout %s is above --provider-check-interval %s", cli.FormatDuration(checks.Timeout), cli.FormatDuration(checks.Interval))
	case intervals.FirstRetry > intervals.LastRetry:
		return cli.Usagef("--first-retry %s is above --last-retry %s", cli.FormatDuration(intervals.FirstRetry), cli.FormatDuration(intervals.LastRetry))
	}
	return o.validateLeases()
}

// validateServing checks the flags that the command gateway has, too.
func (o *runOptions) validateServing() error {
	switch {
	case (o.certFile == "") != (o.keyFile == ""):
		return cli.Usagef("--tls-cert-file and --tls-key-file go together")
	case o.logLevel < slog.LevelDebug:
		return cli.Usagef("--log-level must be debug, info, warn or error: below debug, libraries would log what they send, passwords included")
	}
	return errors.Join(o.gateway.validate(), o.gateway.inspect.validate(o.gateway.enabled(), o.defaultCA() != nil))
}

// validateSource checks the flags that name the documents and files, or the cluster.
func (o *runOptions) validateSource() error {
	if o.kubernetes && o.leases != "" && !o.usesEngine() {
		return cli.Usagef("with --kubernetes, --leases must be a URL such as valkey://HOST:PORT/NAME: replicas share no file")
	}
	if o.kubernetes {
		return o.program.Cluster.Validate(o.listen)
	}
	if err := o.documents.validate(); err != nil {
		return err
	}
	if o.leasesPath() == o.statePath() {
		return cli.Usagef("--leases and --state must be two files")
	}
	return nil
}

func (o *runOptions) validateLeases() error {
	l := o.service.Lease
	switch {
	case l.MaxCooldown < l.CooldownWindow:
		return cli.Usagef("--max-cooldown %s is below --cooldown-window %s", cli.FormatDuration(l.MaxCooldown), cli.FormatDuration(l.CooldownWindow))
	case !(l.CooldownFactor >= 1 && l.CooldownFactor <= 1000): // NaN is neither
		return cli.Usagef("--cooldown-factor must be 1 to 1000, not %v", l.CooldownFactor)
	case o.byteLimitWait && len(o.command) == 0:
		return cli.Usagef(`--byte-limit-wait needs a command after "--"; a server always goes on`)
	case l.DefaultTTL > l.MaxTTL:
		return cli.Usagef("--lease-ttl %s is above --max-lease-ttl %s", cli.FormatDuration(l.DefaultTTL), cli.FormatDuration(l.MaxTTL))
	}
	return nil
}

// leasesPath returns the path of the lease file.
func (o *runOptions) leasesPath() string {
	return cmp.Or(o.leases, withoutExtension(o.statePath())+".leases.db")
}
