package route

import (
	"context"
	"errors"
	"math/rand/v2"
	"time"

	"github.com/proxyfleet/fleet/internal/request/blame"
	"github.com/proxyfleet/fleet/internal/request/keeper"
	"github.com/proxyfleet/fleet/lease"
)

// A site that refuses every address leaves nothing to compare with, so no refusal is reported, and the store sees no need for a
// fallback proxy. A route therefore asks for one as its last resort. The store decides whether it gets one. If that has the page, it
// is the comparison by which the ordinary proxies get their cooldowns.

const (
	// resortPoll and resortPatience are how often and for how long a route asks for a fallback proxy that is about to come free.
	resortPoll, resortPatience = 250 * time.Millisecond, 10 * time.Second
	// resortSoon is the longest NoMatch.RetryAfter that it waits for, because its client could have its answer now.
	resortSoon = 2 * time.Second
	// resortMemory is how long a router remembers that a target or a host needs fallback proxies.
	resortMemory = 10 * time.Minute
)

// resort is what a route knows about its use of fallback proxies.
type resort struct {
	host      string
	drops     drops // of the host when the route began; zero if the route is to check on the ordinary proxies
	ask       urgency
	denied    bool // the store has refused one
	ownTarget bool // its session has one for another target
}

// urgency is how strongly a route asks for a fallback proxy for its next lease.
type urgency int

const (
	notAsking   urgency = iota
	askingFirst         // or else on an ordinary one
	askingOnly
)

// mayResort reports whether ordinary proxies have failed all attempts of the route, and not because of a pace.
func (r *Route) mayResort() bool {
	if len(r.attempts) == 0 || !r.last().lease.HasFallback || r.resort.denied || len(r.late.all) > 0 {
		return false
	}
	tried := 0
	for _, a := range r.attempts {
		if r.rulesOutResort(a) {
			return false
		}
		if a.lease.Fallback {
			tried++
		}
	}
	return tried < len(r.attempts) && tried < r.retries
}

func (r *Route) rulesOutResort(a *attempt) bool {
	switch e := a.Evidence; {
	case a.lease.Fallback:
		return a.fault == "" && !a.Rotating // it would answer the same again
	case a.busy, e == blame.None, e == blame.Limited, e == blame.SiteError, e.Succeeded():
		return true
	}
	return a.fault == lease.RateLimited && !r.rt.resorting.Get(r.request.Target)
}

// resortsAfter reports whether a refusal of ordinary proxies turns the search to fallback proxies, and changes it if so.
func (s *search) resortsAfter(none *lease.NoMatch) bool {
	r := s.route
	dropped := len(r.attempts) == 0 && len(s.avoid) > 0 && r.resort.drops.count >= fewDrops && !r.resort.denied
	switch {
	case none.OverRate, none.AtCapacity+none.Eligible+none.Closed > 0:
		return false
	case !dropped && (len(s.avoid) > 0 || !r.mayResort()):
		return false
	case none.InCooldown > 0 && s.worthWaiting(none) && !r.rt.resorting.Get(r.request.Target): // that may be a pace
		return false
	}
	r.resort.ask = askingFirst
	s.beginResort()
	return true
}

// beginResort makes the search ask for a fallback proxy, if its route wants one.
func (s *search) beginResort() {
	if r := s.route; r.resort.ask != notAsking {
		s.request.Fallback, s.request.Target, s.probing = true, r.request.Target, true
		s.resortEnd = time.Now().Add(min(resortPatience, s.left()))
	}
}

// adaptResort is adapt for the refusal of a fallback proxy. It does not wait in the store, because the trial of another request may
// fail, and the next one is a minute later.
func (s *search) adaptResort(none *lease.NoMatch) (delay time.Duration, again bool) {
	soon := none.AtCapacity > 0 || none.RetryAfter > 0 && none.RetryAfter <= resortSoon
	switch r := s.route; {
	case len(s.avoid) > 0 && none.Excluded > 0:
		s.avoid = nil
		return 0, true
	case soon && time.Until(s.resortEnd) > resortPoll:
		return resortPoll, true
	default:
		s.request.Fallback, r.resort.denied = false, true
		return 0, r.resort.ask == askingFirst
	}
}

// noteResort records what the last attempt shows about the need for fallback proxies.
func (r *Route) noteResort(a *attempt) {
	if !a.lease.HasFallback || a.noted == a.Evidence {
		return
	}
	a.noted = a.Evidence
	if a.Evidence.Succeeded() {
		r.rt.resorting.Set(r.request.Target, a.lease.Fallback, resortMemory, func(known bool) bool { return known || a.lease.Fallback })
	}
	switch {
	case !a.lease.Fallback:
		r.noteDrops(a)
	case a.Evidence.Succeeded() && (r.visit == nil || !r.provesPace(a)): // the store waits for a page, and gets no other report
		r.report(a, lease.OK)
	}
}

// serves reports whether the route may use a lease of its session. A fallback proxy is only for the target that has needed it.
func (r *Route) serves(l *keeper.Lease) bool { return !l.Fallback || l.Target == r.request.Target }

// usableLease is leaseFor, without the leases that are on a fallback proxy for another target. The session keeps such a one.
func (s *Session) usableLease(ctx context.Context, r *Route) (*keeper.Lease, bool, error) {
	l, granted, err := s.leaseFor(ctx, r)
	if err != nil || r.serves(l) {
		return l, granted, err
	}
	l.Release()
	r.resort.ownTarget = true
	return s.leaseFor(ctx, r)
}

const (
	// returnIdle is the pause in which a tunnel is closed whose fallback proxy is no longer needed.
	returnIdle = time.Second
	// returnGrace is how long such a tunnel gets to pause, at least. After that its next request ends it, and the client must repeat that.
	returnGrace = 10 * time.Second
)

var errReturning = errors.New("the ordinary proxies serve the target again")

// watchReturn ends a tunnel through a fallback proxy once the store drains its lease. The result ends the watch.
func (t *Tunnel) watchReturn() (stop func()) {
	l := t.route.last().lease
	if !l.Fallback {
		return func() {}
	}
	done := make(chan struct{})
	go func() {
		ticker := time.NewTicker(returnIdle / 4)
		defer ticker.Stop()
		grace, needed := returnGrace+rand.N(2*returnGrace), time.Now() // the first tunnel to return may show that the others must stay
		for {
			select {
			case <-done:
				return
			case now := <-ticker.C:
				if !l.IsDraining() {
					needed = now
				} else if t.relay.Idle() >= returnIdle {
					t.stop()
				}
				t.overdue.Store(now.Sub(needed) > grace)
			}
		}
	}()
	return func() { close(done) }
}
