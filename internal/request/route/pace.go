package route

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/proxyfleet/fleet/internal/network/forward"
	"github.com/proxyfleet/fleet/internal/request/history"
	"github.com/proxyfleet/fleet/internal/request/keeper"
	"github.com/proxyfleet/fleet/lease"
)

// maxWarned bounds the targets for which a warning is logged.
const maxWarned = 1024

// tunnelCheckInterval limits the calls for requests within the tunnels of a session, which otherwise cost the server nothing.
const tunnelCheckInterval = time.Second

// admittedLease returns a lease of the session on which the store allows the route one request. The session leaves a lease on
// which that would take too long, or from which another gateway has moved it.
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
		if l.Release(); !keeper.NeedsAnother(err) || moves == r.retries {
			return nil, err
		}
		s.leaveUnadmitted(l, target, err)
	}
}

// leaveUnadmitted takes the session off a lease on which the store allows no request. If the session has moved, its tunnels end
// with their next request, so that their clients follow.
func (s *Session) leaveUnadmitted(l *keeper.Lease, target string, err error) {
	s.update(func() {
		if s.current != l {
			return
		}
		s.current = nil
		if !errors.Is(err, lease.ErrProxyGone) {
			s.target = target
			return
		}
		for t := range s.tunnels {
			t.overdue.Store(true)
		}
	})
}

// openVisit opens a remote visit, and saves it the call of Admit if the session has a lease.
func (s *Session) openVisit(ctx context.Context, v *history.Visit) {
	if l, _ := s.State(); l.ID != "" {
		v.OpenOn(ctx, l)
	} else {
		v.Open(ctx)
	}
}

// admit spends a part of the wait on the turn of a further request within a lease.
func (r *Route) admit(ctx context.Context, l *keeper.Lease) error {
	if r.visit.IsAdmitted(l.Lease) {
		return nil
	}
	end := time.Now().Add(r.request.Wait)
	err := l.AdmitChecked(ctx, r.visit.PaceKey(r.request.Target, r.turn), r.request.Wait)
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
		err := t.admit(ctx, l)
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

// admit waits for the turn of a further request within a tunnel.
func (t *Tunnel) admit(ctx context.Context, l *keeper.Lease) error {
	s := t.route.session
	target := t.route.request.Target
	if s == nil || !s.checkDue(l) {
		return l.Admit(ctx, target, forward.IdleTimeout)
	}
	err := l.AdmitChecked(ctx, target, forward.IdleTimeout)
	if errors.Is(err, lease.ErrProxyGone) {
		s.leaveUnadmitted(l, target, err)
	}
	return err
}

// checkDue reports whether a request within a tunnel should ask the store whether the session has moved, and records that it does.
func (s *Session) checkDue(l *keeper.Lease) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.current != l || time.Since(s.checked) < tunnelCheckInterval {
		return false
	}
	s.checked = time.Now()
	return true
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
