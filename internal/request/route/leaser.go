package route

import (
	"context"
	"errors"
	"time"

	"github.com/proxyfleet/fleet/internal/request/history"
	"github.com/proxyfleet/fleet/internal/request/keeper"
	"github.com/proxyfleet/fleet/lease"
)

// leaser gives a route the leases for its attempts: a new one for each, or the one that the routes of a gateway's [Session] share. The
// route releases each lease that it gets, and tells the leaser what became of it.
type leaser interface {
	// next returns what the first call of get will ask the store.
	next() history.Next
	// get returns a lease on which one request may be sent now. The error is that of the store or the context.
	get(ctx context.Context) (*keeper.Lease, error)
	// adopt is called when the site has answered through a lease, before anything is reported on it.
	adopt(l *keeper.Lease)
	// confirm follows adopt. It reports whether the store needs a success to move the sticky session to that lease.
	confirm(l *keeper.Lease) (moves bool)
	// giveUp makes later requests ask the store again. The store may grant the same proxy.
	giveUp(l *keeper.Lease)
	// faulted is called after a report of anything but a success.
	faulted(l *keeper.Lease, r lease.Report)
}

func newLeaser(s *Session, a *acquirer) leaser {
	if s == nil {
		return ownLeaser{a}
	}
	return &sharedLeaser{a, s}
}

// ownLeaser gets a lease for each attempt. The store alone keeps a sticky session on its proxy.
type ownLeaser struct{ *acquirer }

func (o ownLeaser) next() history.Next {
	if o.fallback.drops.count > 0 { // a server would not know which proxies to avoid
		return history.Next{}
	}
	r := o.leaseRequest(o.request.Target, o.wait.stay)
	r.Exclude, r.Wait = o.excluded.excluded, o.wait.left
	return history.Next{Request: r}
}

func (o ownLeaser) get(ctx context.Context) (*keeper.Lease, error) {
	l, err := o.acquire(ctx, o.usualPreference())
	if _, refused := errors.AsType[*lease.NoMatch](err); refused && o.attempts.count() == 0 && len(o.excluded.excluded) > 0 {
		o.excluded.excluded = nil // a doubted proxy is better than none
		return o.acquire(ctx, o.usualPreference())
	}
	return l, err
}

func (o ownLeaser) confirm(*keeper.Lease) bool        { return o.detour }
func (ownLeaser) adopt(*keeper.Lease)                 {}
func (ownLeaser) giveUp(*keeper.Lease)                {}
func (ownLeaser) faulted(*keeper.Lease, lease.Report) {}

// sharedLeaser uses the lease of a session, and gets one for it if it has none that the route may use.
type sharedLeaser struct {
	*acquirer
	session *Session
}

func (s *sharedLeaser) next() history.Next {
	l, _ := s.session.State()
	return history.Next{Shared: l}
}

func (s *sharedLeaser) get(ctx context.Context) (*keeper.Lease, error) {
	l, err := s.admitted(ctx)
	if err != nil && s.attempts.count() == 0 && len(s.excluded.excluded) > 0 { // a doubted proxy is better than none
		s.excluded.excluded = nil
		return s.admitted(ctx)
	}
	return l, err
}

// admitted returns a lease on which the store allows one request. The session leaves a lease on which that would take too long, or
// from which another gateway has moved it.
func (s *sharedLeaser) admitted(ctx context.Context) (*keeper.Lease, error) {
	target := s.request.Target
	for moves := 0; ; moves++ {
		l, granted, err := s.usable(ctx)
		if err != nil || (granted && l.Target == target) { // a grant has admitted its first request
			return l, err
		}
		err = s.admitOn(ctx, l)
		if err == nil {
			return l, nil
		}
		l.Release()
		none, _ := errors.AsType[*lease.NoMatch](err)
		switch {
		case none != nil && none.Excluded > 0 && !s.request.isTurn:
			return s.beside(ctx)
		case !keeper.NeedsAnother(err), moves == s.attempts.retries:
			return nil, err
		}
		s.session.leaveUnadmitted(l, s.request, err)
	}
}

// beside returns a lease for a target whose rule selects other proxies than that of the session. The store keeps these sticky too.
func (s *sharedLeaser) beside(ctx context.Context) (*keeper.Lease, error) {
	if l := s.session.shareSide(s.request.Target, s.excluded); l != nil {
		if s.admitOn(ctx, l) == nil {
			return l, nil
		}
		l.Release()
	}
	l, err := s.acquire(ctx, s.usualPreference())
	if err == nil {
		s.session.keepSide(s.request.Target, l)
	}
	return l, err
}

// admitOn waits for the turn of the request, unless that is for a page that has had one.
func (s *sharedLeaser) admitOn(ctx context.Context, l *keeper.Lease) error {
	switch r := s.request; {
	case r.isTurn, r.asset:
	case r.http != nil:
		paid := s.session.spendTurn(l, r.Target)
		if paid && s.part == "" { // a turn is for the part without a name
			return nil
		}
	case s.session.hasTurn(l, r.Target):
		return nil
	case s.session.isMultiplexing(l, r.Target):
		s.owesTurn = true
		return nil
	}
	s.session.presumeLastTunnelServed(l, s.request)
	return admit(ctx, s.visit, l, s.request.Target, s.wait)
}

// admit spends a part of the wait on the turn of a further request within a lease.
func admit(ctx context.Context, visit history.Visit, l *keeper.Lease, target string, wait *waitBudget) error {
	defer wait.spendUntil(wait.end())
	return visit.Admit(ctx, l, target, wait.left)
}

// usable is like shareOrAcquire, but skips a new lease on a fallback proxy for another target. The session keeps that one.
func (s *sharedLeaser) usable(ctx context.Context) (_ *keeper.Lease, granted bool, _ error) {
	l, granted, err := s.shareOrAcquire(ctx)
	if err != nil || servesTarget(l, s.request.Target) {
		return l, granted, err
	}
	l.Release()
	s.fallback.isForOtherTarget = true
	return s.shareOrAcquire(ctx)
}

// shareOrAcquire returns the lease of the session, or else one to compare it with. It reports whether the store has just granted it.
func (s *sharedLeaser) shareOrAcquire(ctx context.Context) (_ *keeper.Lease, granted bool, _ error) {
	l := s.session.share(s.request.Target, s.excluded)
	if l != nil {
		return l, false, nil
	}
	if err := s.takeTurn(ctx); err != nil {
		return nil, false, err
	}
	defer s.session.endTurn()
	l = s.session.share(s.request.Target, s.excluded) // the route before may have got one
	if l != nil {
		return l, false, nil
	}
	l, err := s.acquire(ctx, s.session.adapt(s.usualPreference(), s.fallback.isForOtherTarget || s.request.isTurn))
	if err != nil {
		return nil, false, err
	}
	s.session.take(l, s.detour)
	return l, true, nil
}

// takeTurn waits for the route that is acquiring. Even a route without a wait allows it one call of the store.
func (s *sharedLeaser) takeTurn(ctx context.Context) error {
	end := s.wait.end()
	select {
	case s.session.turn <- struct{}{}:
		s.wait.spendUntil(end)
		return nil
	case <-ctx.Done():
		return ctx.Err()
	case <-time.After(s.wait.left + keeper.CallTimeout):
	}
	if s.wait.patient && s.session.starting.Load() {
		s.wait.extendForStart()
		return s.takeTurn(ctx)
	}
	return errors.New("no proxy is free: another connection of the session is waiting for one")
}

func (s *sharedLeaser) adopt(l *keeper.Lease)                   { s.session.adopt(l, s.excluded) }
func (s *sharedLeaser) confirm(l *keeper.Lease) bool            { return s.session.confirm(l) }
func (s *sharedLeaser) giveUp(l *keeper.Lease)                  { s.session.giveUp(l) }
func (s *sharedLeaser) faulted(l *keeper.Lease, r lease.Report) { s.session.leaveAfter(l, r) }
