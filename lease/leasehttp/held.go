package leasehttp

import (
	"context"
	"errors"
	"net/http"
	"sync"
	"time"

	"github.com/proxyfleet/fleet/lease"
)

// callTimeout bounds each call to the store about a lease that is held.
const callTimeout = 10 * time.Second

// held is a lease in use. Each time a third of its TTL has passed it is renewed, if it was used since the time before: a body
// that was forgotten does not hold a proxy for ever.
type held struct {
	t    *Transport
	ctx  context.Context // ends with the lease
	stop context.CancelFunc

	mu      sync.Mutex
	lease   lease.Lease
	expires time.Time // at the latest, by this process's clock
	timer   *time.Timer
	users   int  // how many use it now
	used    bool // since the timer last fired
	ended   bool
	renewal sync.WaitGroup // one that is under way
}

// hold takes charge of a lease that was granted for a request.
func (t *Transport) hold(r *http.Request, l lease.Lease) *held {
	h := &held{t: t, lease: l}
	h.ctx, h.stop = context.WithCancel(context.WithoutCancel(r.Context()))
	h.mu.Lock()
	defer h.mu.Unlock()
	h.prolong(l)
	return h
}

// prolong records the latest possible expiry by the local clock, because the server's clock may differ.
func (h *held) prolong(l lease.Lease) {
	h.lease.TTL, h.expires = l.TTL, time.Now().Add(l.TTL)
	h.schedule()
}

// schedule sets the timer for the next renewal, unless the lease has ended.
func (h *held) schedule() {
	if h.ended || !time.Now().Before(h.expires) {
		return
	}
	if h.timer == nil {
		h.timer = time.AfterFunc(h.lease.TTL/3, h.renew)
	} else {
		h.timer.Reset(h.lease.TTL / 3)
	}
}

// use marks the lease as in use until done is called.
func (h *held) use() (done func()) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.users++
	h.used = true
	return func() {
		h.mu.Lock()
		defer h.mu.Unlock()
		h.users--
		h.used = true
	}
}

// renew is called by the timer.
func (h *held) renew() {
	if !h.beginRenewal() {
		return
	}
	defer h.renewal.Done()
	ctx, cancel := context.WithTimeout(h.ctx, callTimeout)
	defer cancel()
	renewed, err := h.t.cfg.Store.Renew(ctx, h.lease.ID, 0)
	h.mu.Lock()
	defer h.mu.Unlock()
	switch {
	case h.ended:
	case err == nil:
		h.prolong(renewed)
	case errors.Is(err, lease.ErrUnknown), errors.Is(err, lease.ErrProxyGone):
		h.logFailure("renew", err) // the response may still come to its end
	default:
		h.logFailure("renew", err)
		h.schedule()
	}
}

// beginRenewal reports whether the lease should be renewed, and if so adds to h.renewal.
func (h *held) beginRenewal() bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.ended {
		return false
	}
	used := h.used
	h.used = h.users > 0
	if !used {
		h.schedule()
		return false
	}
	h.renewal.Add(1)
	return true
}

// end sends the report, if it has an outcome, and releases the lease.
func (h *held) end(r lease.Report) {
	h.mu.Lock()
	again := h.ended
	h.ended = true
	if h.timer != nil {
		h.timer.Stop()
	}
	h.mu.Unlock()
	h.stop()
	h.renewal.Wait()
	h.report(r)
	if !again {
		h.call("release", func(ctx context.Context) error { return h.t.cfg.Store.Release(ctx, h.lease.ID) })
	}
}

// report sends a report, if it has an outcome.
func (h *held) report(r lease.Report) {
	if r.Outcome == "" {
		return
	}
	h.call("report", func(ctx context.Context) error {
		return h.t.cfg.Store.Report(ctx, h.lease.ID, r)
	})
}

// call calls the store even if the request was cancelled, and logs a failure.
func (h *held) call(doing string, do func(context.Context) error) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(h.ctx), callTimeout)
	defer cancel()
	if err := do(ctx); err != nil {
		h.logFailure(doing, err)
	}
}

func (h *held) logFailure(doing string, err error) {
	h.t.cfg.Logger.Warn("A call of the lease store failed", "call", doing, "proxy", nameOf(h.lease.Proxy), "target", h.lease.Target, "error", err)
}
