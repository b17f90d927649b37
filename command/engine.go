package command

import (
	"context"
	"errors"
	"log/slog"
	"strings"
	"sync/atomic"

	"github.com/proxyfleet/fleet/command/internal/cli"
	"github.com/proxyfleet/fleet/lease"
)

// LeaseEngine checks the URL of --leases without calling the engine. Its error must not quote a password.
type LeaseEngine func(url string, log *slog.Logger) (LeaseStandby, error)

// LeaseStandby opens the log in an engine. Its methods may be called concurrently.
type LeaseStandby interface {
	// Run prepares for Open until ctx ends, without taking the log. A replica calls it once; a standalone server does not.
	Run(ctx context.Context)
	// Open waits until the process holds the log or ctx ends; any other error ends the process. The server calls it once, or once
	// each time that it becomes the leader.
	Open(ctx context.Context) (LeaseLog, error)
}

// LeaseLog is a log that one process at a time holds. Its methods may be called concurrently.
//
// A leader goes on granting leases during an outage of the API server only if its log also has the method Offer of
// [github.com/proxyfleet/fleet/lease/valkeylog.Log].
type LeaseLog interface {
	lease.RemoteLog
	// Failed is closed when the process has lost the log. The process then ends, unless its term is over anyway.
	Failed() <-chan struct{}
	// Err returns why, once Failed is closed, and nil before.
	Err() error
	// Close lets another process take the log. The server logs its error.
	Close() error
}

// offerer is a [LeaseLog] that a successor can take while its holder still uses it.
type offerer interface{ Offer() (withdraw func()) }

var errAwaitingLog = errors.New("waiting for the lease log; the log of the server has the reason")

// engine opens the log that --leases names.
type engine struct {
	standby LeaseStandby
	log     *slog.Logger
	opening atomic.Bool
	held    atomic.Pointer[LeaseLog]
}

// usesEngine reports whether --leases is a URL.
func (o *runOptions) usesEngine() bool { return strings.Contains(o.leases, "://") }

// setUpEngine sets p.engine and adds its metric, if --leases is a URL.
func (p *process) setUpEngine() error {
	o := p.options
	switch {
	case !o.usesEngine():
		return nil
	case o.program.LeaseEngine == nil:
		return cli.Usagef("--leases must be a file: this program was built without command.Program.LeaseEngine")
	}
	standby, err := o.program.LeaseEngine(o.leases, p.log)
	if err != nil {
		return cli.Usagef("--leases: %v", err)
	}
	p.engine = &engine{standby: standby, log: p.log}
	return p.metrics.ReadLeaseLog(p.engine.ready)
}

// hold opens the log, calls use, and closes the log. It returns nil if ctx ends first.
func (e *engine) hold(ctx context.Context, use func(LeaseLog) error) error {
	e.opening.Store(true)
	log, err := e.standby.Open(ctx)
	e.opening.Store(false)
	if errors.Is(err, context.Canceled) {
		return nil
	} else if err != nil {
		return err
	}
	e.held.Store(&log)
	err = use(log)
	e.held.Store(nil)
	if err := log.Close(); err != nil && log.Err() == nil {
		e.log.Warn("the lease log could not be released: the next holder waits for a term", "err", err)
	}
	return err
}

// ready returns why the process cannot use the log although it needs it, or nil. A nil engine is always ready.
func (e *engine) ready() error {
	if e == nil {
		return nil
	}
	if e.opening.Load() {
		return errAwaitingLog
	}
	if log := e.held.Load(); log != nil {
		return (*log).Ready()
	}
	return nil
}
