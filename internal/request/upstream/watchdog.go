package upstream

import (
	"cmp"
	"context"
	"errors"
	"net"
	"sync/atomic"
	"time"
)

const (
	// minCheckTime is the least time that a proxy gets to answer a check. A wrong result ends a request that may not be repeated.
	minCheckTime = 10 * time.Second
	// exitChecks is how many checks a rotating proxy gets concurrently, because each may meet another exit, and some of those are dead.
	exitChecks = 3
)

// IsProxySilent reports whether an exchange has ended without data because its proxy has not answered a check either. That is a timeout.
func IsProxySilent(err error) bool { return errors.Is(err, proxySilentError{}) }

type proxySilentError struct{}

func (proxySilentError) Error() string {
	return "the proxy has fallen silent, and does not answer a new connection either"
}
func (proxySilentError) Timeout() bool { return true }

// watchdog tells a slow site from a dead proxy. When an exchange has waited for data for Config.CheckAfter, it asks the proxy for a
// tunnel to the same host, with the same login. Without any answer the exchange ends. It checks only once, because each check of a
// long poll or a quiet stream may be wrong.
//
// It is safe for concurrent use. A nil watchdog does nothing.
type watchdog struct {
	x     *Exchange
	timer *time.Timer
	since atomic.Int64 // the age of the exchange when its wait began, or -1 while it does not wait
}

// newWatchdog returns a watchdog for an exchange that is about to be sent, or nil if it makes no check. A copy shares the check of its
// original, because further connections could fill a proxy that queues them.
func newWatchdog(x *Exchange) *watchdog {
	if original := x.via.Original; original != nil {
		context.AfterFunc(original.ctx, func() {
			if cause := context.Cause(original.ctx); IsProxySilent(cause) && x.Stage() < Receiving {
				x.cancel(cause)
			}
		})
		return nil
	}
	after := x.pool.cfg.CheckAfter
	if after == 0 {
		return nil
	}
	w := &watchdog{x: x}
	w.endWait() // connecting has its own timeouts
	w.timer = time.AfterFunc(after, w.inspect)
	w.timer.Reset(after) // orders the assignment before the call of inspect
	return w
}

// beginWait and endWait do not touch the timer, because they surround each read.
func (w *watchdog) beginWait() {
	if w != nil {
		w.since.Store(int64(w.x.Age()))
	}
}

func (w *watchdog) endWait() {
	if w != nil {
		w.since.Store(-1)
	}
}

func (w *watchdog) stop() {
	if w != nil {
		w.timer.Stop()
	}
}

// inspect checks the proxy if that is due, and otherwise sets the timer again.
func (w *watchdog) inspect() {
	x, since := w.x, w.since.Load()
	left := x.pool.cfg.CheckAfter
	if since >= 0 {
		left -= x.Age() - time.Duration(since)
	}
	switch {
	case x.ctx.Err() != nil:
	case left > 0:
		w.timer.Reset(left)
	case x.isProxySilent() && w.since.Load() == since:
		x.cancel(proxySilentError{})
	}
}

// isProxySilent reports whether the proxy ignores a request for a tunnel to the site. A proxy at its limit of connections may queue
// that, and so is not asked.
func (x *Exchange) isProxySilent() bool {
	if x.slot.isProxyFull() {
		return false
	}
	checks := 1
	if x.via.Lease.Proxy.Rotating {
		checks = exitChecks
	}
	ctx, cancel := context.WithCancel(x.request.Context()) // that of the exchange has its trace
	defer cancel()
	defer context.AfterFunc(x.ctx, cancel)()
	silent := make(chan bool, checks)
	for range checks {
		go func() { silent <- x.ignoresTunnel(ctx) }()
	}
	for range checks {
		if !<-silent {
			return false
		}
	}
	return true
}

// ignoresTunnel makes one check. A slow proxy gets twice the time that it has taken for the connection of the exchange.
func (x *Exchange) ignoresTunnel(ctx context.Context) bool {
	via, to := x.via, x.request.URL
	via.TunnelTimeout = max(minCheckTime, 2*time.Duration(x.conn.dialTime.Load()))
	via.SlotWait = 0
	port := "80"
	if to.Scheme == "https" {
		port = "443"
	}
	tunnel, failure := x.pool.openTunnel(ctx, via, cmp.Or(via.Address, net.JoinHostPort(to.Hostname(), cmp.Or(to.Port(), port))), x.Usage())
	if failure != nil {
		return failure.Cause == Dial && TimedOut(failure.Err)
	}
	tunnel.Close()
	return false
}
