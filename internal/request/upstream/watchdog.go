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
// tunnel to the same host, with the same login. Any answer shows that the proxy is at work, and doubles the time to the next check,
// so that a quiet stream causes few. Without an answer the exchange ends.
//
// It is safe for concurrent use. A nil watchdog does nothing.
type watchdog struct {
	x     *Exchange
	timer *time.Timer
	since atomic.Int64  // the age of the exchange when its wait began, or -1 while it does not wait
	after time.Duration // only the function of the timer uses it
}

// newWatchdog returns a watchdog for an exchange that is about to be sent, or nil if the pool makes no checks.
func newWatchdog(x *Exchange) *watchdog {
	if x.pool.cfg.CheckAfter == 0 {
		return nil
	}
	w := &watchdog{x: x, after: x.pool.cfg.CheckAfter}
	if x.via.CheckFirst {
		w.after = 0
	} else {
		w.endWait() // connecting has its own timeouts
	}
	first := w.after
	w.timer = time.AfterFunc(x.pool.cfg.CheckAfter, w.inspect)
	w.timer.Reset(first) // inspect needs the field timer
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

// left returns the time to the next check.
func (w *watchdog) left() time.Duration {
	if since := w.since.Load(); since >= 0 {
		return w.after - (w.x.Age() - time.Duration(since))
	}
	return w.after
}

// inspect checks the proxy if that is due, and sets the timer again until the exchange has ended.
func (w *watchdog) inspect() {
	x, since := w.x, w.since.Load()
	if x.ctx.Err() != nil {
		return
	}
	if w.left() <= 0 {
		if x.isProxySilent() && w.since.Load() == since {
			x.cancel(proxySilentError{})
			return
		}
		w.after = max(2*w.after, x.pool.cfg.CheckAfter)
	}
	w.timer.Reset(w.left())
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
