package route

import (
	"context"
	"sync"
	"time"

	"github.com/proxyfleet/fleet/internal/network/forward"
	"github.com/proxyfleet/fleet/internal/request/keeper"
)

// maxWarned bounds the targets for which a warning is logged.
const maxWarned = 1024

// admittedLease returns a lease of the session on which the store allows the route one request. The session leaves a lease on
// which that would take too long.
func (s *Session) admittedLease(ctx context.Context, r *Route) (*keeper.Lease, error) {
	target := r.request.Target
	for moves := 0; ; moves++ {
		l, granted, err := s.usableLease(ctx, r)
		if err != nil || granted && l.Target == target {
			return l, err
		}
		if s.takeUnjudged(l, target) {
			r.presumeServed(l)
		}
		if err = r.admit(ctx, l); err == nil {
			return l, nil
		}
		if l.Release(); !keeper.NeedsAnother(err) || moves == r.rt.cfg.Retries {
			return nil, err
		}
		s.update(func() {
			if s.current == l {
				s.current, s.target = nil, target
			}
		})
	}
}

// admit spends a part of the wait on the turn of a further request within a lease.
func (r *Route) admit(ctx context.Context, l *keeper.Lease) error {
	end := time.Now().Add(r.request.Wait)
	err := l.Admit(ctx, r.request.Target, r.request.Wait)
	r.request.Wait = max(0, time.Until(end))
	return err
}

// hold returns when a message of the client may pass. An error ends the tunnel, so that the client opens one with a new lease.
func (t *Tunnel) hold(ctx context.Context, message []byte, answered bool) error {
	r := t.route
	l, target := r.last().lease, r.request.Target
	if !t.requests.Another(message, answered) {
		return nil
	}
	if t.overdue.Load() {
		return errReturning
	}
	if !t.requests.Multiplexed() {
		r.presumeServed(l)
		began := time.Now()
		err := l.Admit(ctx, target, forward.IdleTimeout)
		if r.last().flow.Held.Add(time.Since(began).Milliseconds()); err == nil {
			r.last().flow.Further.Add(1)
		}
		return err
	}
	if paced, _ := l.Paces(target); paced && r.rt.unpaced.add(target) {
		r.rt.cfg.Logger.Warn("a client offers HTTP/2, so the requests in its tunnels are not paced: "+
			"inspect the hosts of the target (--gateway-inspect), or make the client use HTTP/1.1", "target", target)
	}
	return nil
}

// warned is a bounded set of targets. The zero value is ready, and safe for concurrent use.
type warned struct {
	mu      sync.Mutex
	targets map[string]bool
}

// add reports whether the target is new, and there was room for it.
func (w *warned) add(target string) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.targets[target] || len(w.targets) >= maxWarned {
		return false
	}
	if w.targets == nil {
		w.targets = map[string]bool{}
	}
	w.targets[target] = true
	return true
}
