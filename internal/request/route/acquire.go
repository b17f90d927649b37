package route

import (
	"cmp"
	"context"
	"errors"
	"net"
	"slices"
	"time"

	"github.com/proxyfleet/fleet/internal/pause"
	"github.com/proxyfleet/fleet/internal/request/blame"
	"github.com/proxyfleet/fleet/internal/request/keeper"
	"github.com/proxyfleet/fleet/internal/request/room"
	"github.com/proxyfleet/fleet/lease"
)

const (
	// defaultTTL is how long the leases of a killed gateway or crawler stay open in the store of another process.
	defaultTTL = 20 * time.Second
	// maxCallWait bounds the wait in one call of a crawler. Servers limit it too, and load balancers close silent connections.
	maxCallWait = 30 * time.Second
	// maxCrowdedStay is how long a session waits for room on its proxy. It exceeds minIdle, and is less than most clients wait.
	maxCrowdedStay = 15 * time.Second
	// maxHoldOut is how long a retry waits for a proxy that it does not avoid.
	maxHoldOut = 15 * time.Second
	// startWait is how long a patient request waits for a pool that starts. Machines take a minute or two.
	startWait = 5 * time.Minute
	// storePause is the time between two calls when the store names none.
	storePause = time.Second
	// maxExcluded is how many names remote stores accept.
	maxExcluded = 100
)

var errOnlyExcluded = errors.New("the store grants only proxies that were tried")

// nextLease returns the lease for another attempt.
func (r *Route) nextLease(ctx context.Context) (*keeper.Lease, error) {
	if r.session == nil {
		return r.acquire(ctx, r.request.Target, r.avoided(), r.stay)
	}
	l, err := r.session.admittedLease(ctx, r)
	if err != nil && len(r.attempts) == 0 && len(r.excluded) > 0 { // a doubted proxy is better than none
		r.excluded = nil
		return r.session.admittedLease(ctx, r)
	}
	return l, err
}

// avoided returns the proxies that the next attempt uses only if no other is free.
func (r *Route) avoided() []string {
	switch first, sticky := len(r.attempts) == 0, r.request.Session != ""; {
	case sticky && len(r.excluded) == 0, r.follows != "": // a suspicion moves no session, and no redirect
		return nil
	case first && r.resort.drops.count > 0:
		return r.resort.drops.proxies
	case first:
		return r.advice.AvoidFirst
	case sticky && (r.last().fault == lease.RateLimited || r.last().exitSuspect): // nor does a rate limit, or a dead exit
		return nil
	}
	avoid := slices.Clone(r.advice.AvoidLater)
	for _, a := range r.attempts { // a proxy that rotates or cools down is not excluded
		avoid = append(avoid, a.Proxy)
	}
	return avoid
}

// search is the series of calls by which a route gets one lease.
type search struct {
	route     *Route
	request   lease.Request
	avoid     []string
	end       time.Time
	moveAt    time.Time    // when the session stops waiting for room on its proxy; zero until it has found none
	resortEnd time.Time    // when it stops waiting for a fallback proxy
	probing   bool         // the next call does not wait: its answer shows whether waiting can help
	paused    bool         // it has waited for the rate of the target outside of the store
	waiter    *room.Waiter // or nil
}

// leaseRequest returns the request for a lease, without its exclusions and its wait.
func (r *Route) leaseRequest(target string, stay time.Duration) lease.Request {
	if r.follows != "" && len(r.attempts) > 0 { // it waits out a backoff like a session
		stay = r.request.Wait
	}
	return lease.Request{
		ID: r.requestID, Selector: r.request.Selector, Target: target, Session: r.request.Session, Client: r.request.Client,
		TTL: r.ttl, Transient: r.rt.cfg.Gateway, Count: 1, Spread: true, Stay: stay, Follows: r.follows,
	}
}

// callStore asks for a lease, through the history if the route has one.
func (r *Route) callStore(ctx context.Context, request lease.Request) (lease.Grant, error) {
	if r.visit == nil {
		return r.rt.cfg.Store.Acquire(ctx, request)
	}
	return r.visit.Acquire(ctx, request, r.session == nil)
}

// acquire leases a proxy that is not excluded, within the remaining wait. stay is as in [lease.Request].
func (r *Route) acquire(ctx context.Context, target string, avoid []string, stay time.Duration) (*keeper.Lease, error) {
	s := search{route: r, request: r.leaseRequest(target, stay), avoid: avoid, end: time.Now().Add(r.request.Wait)}
	s.probing = r.rt.cfg.Gateway || len(r.attempts)+len(avoid)+len(r.bars) > 0 || stay > 0 || r.visit.IsRemote()
	s.beginResort()
	defer func() {
		r.request.Wait = s.left()
		r.rt.room.Leave(s.waiter)
	}()
	for {
		began := time.Now()
		l, err := s.call(ctx)
		if err == nil {
			return l, nil
		}
		delay, again := s.adapt(err, time.Since(began) >= s.request.Wait)
		if !again || delay > 0 && delay >= s.left() {
			return nil, err
		}
		if ctx.Err() != nil || delay > 0 && !pause.For(ctx, delay) {
			return nil, ctx.Err()
		}
	}
}

func (s *search) left() time.Duration { return max(0, time.Until(s.end)) }

// nextWait returns the wait of the next call.
func (s *search) nextWait() time.Duration {
	wait := s.left()
	if _, first := s.route.barred(); first > 0 { // the next call excludes one proxy less
		wait = min(wait, first)
	}
	switch {
	case s.probing:
		return 0
	case len(s.avoid) > 0:
		return min(wait/2, maxHoldOut)
	case s.request.Stay > 0 && !s.moveAt.IsZero():
		return min(wait, time.Until(s.moveAt))
	case !s.route.rt.cfg.Gateway:
		return min(wait, maxCallWait)
	}
	return wait
}

// excluded returns the proxies that the next call excludes.
func (s *search) excluded() []string {
	barred, _ := s.route.barred()
	all := slices.Concat(s.route.excluded, barred, s.avoid)
	return all[:min(len(all), maxExcluded)]
}

// call calls the store once.
func (s *search) call(ctx context.Context) (chosen *keeper.Lease, err error) {
	rt := s.route.rt
	s.request.Exclude = s.excluded()
	if !s.moveAt.IsZero() && !time.Now().Before(s.moveAt) {
		s.request.Stay = 0
	}
	s.request.Wait = s.nextWait()
	bounded, cancel := keeper.WithDeadline(ctx, s.end.Add(keeper.CallTimeout))
	defer cancel()
	grant, err := s.route.callStore(bounded, s.request)
	if s.route.session != nil { // its lease outlasts the request, whose context refers to the client's connection and buffers
		ctx = context.Background() //nolint:contextcheck // see above
	}
	for _, granted := range grant.Leases {
		if l := rt.keeper.Keep(ctx, granted); chosen == nil && !s.route.excludes(granted) {
			chosen = l
		} else {
			l.Release()
		}
	}
	if chosen == nil {
		return nil, cmp.Or(err, errOnlyExcluded)
	}
	s.route.moved = grant.Moved
	s.route.detour = s.request.Session != "" && len(s.request.Exclude) > 0 && !grant.Moved
	return chosen, nil
}

// adapt changes the search after an error, and reports whether to call the store again, and when.
func (s *search) adapt(err error, waited bool) (delay time.Duration, again bool) {
	none, refused := errors.AsType[*lease.NoMatch](err)
	switch {
	case refused && s.request.Fallback:
		return s.adaptResort(none)
	case refused && s.resortsAfter(none):
		return 0, true
	case refused:
		return s.adaptToRefusal(none, waited)
	case errors.Is(err, lease.ErrStopped):
		return 0, false
	case errors.Is(err, errOnlyExcluded): // the store ignores Exclude, but the leases of one grant are on different proxies
		s.request.Count++
		s.probing = true
		return 0, s.request.Count <= len(s.route.excluded)+1
	case errors.Is(err, lease.ErrTTL) && s.request.TTL == defaultTTL && s.route.rt.cfg.TTL == 0: // its maximum is below defaultTTL
		s.request.TTL = 0
		return 0, true
	}
	_, unreachable := errors.AsType[net.Error](err)
	return storePause, unreachable || errors.Is(err, lease.ErrNotReady)
}

func (s *search) adaptToRefusal(none *lease.NoMatch, waited bool) (delay time.Duration, again bool) {
	if s.holdsOut(none) {
		s.probing = false
		return 0, true
	}
	if len(s.avoid) > 0 {
		s.probing = true
		s.avoid = nil
		return 0, true
	}
	s.outlastStart(none)
	r, waits := s.route, s.left() > 0 && s.worthWaiting(none)
	r.starved = true
	if !waits {
		return 0, false
	}
	s.seekRoom(none)
	if none.OverRate && len(r.attempts) > 0 && !s.paused { // this refusal hides cooldowns, which may outlast the wait
		s.paused = true
		return none.RetryAfter, true
	}
	s.probing = false
	if waited {
		return 0, true
	}
	return cmp.Or(none.RetryAfter, storePause), true
}

// holdsOut reports whether a retry waits for a paced proxy before it takes one that it avoids. Banned addresses have no pace to wait
// for, so they would get all attempts of the request.
func (s *search) holdsOut(none *lease.NoMatch) bool {
	r := s.route
	if !s.probing || len(s.avoid) == 0 || len(r.attempts) == 0 {
		return false
	}
	banned := r.last().fault == lease.Banned && (len(r.attempts) > 1 || r.budget == blame.Ample) // or else the URL may be private
	lastChance := r.last().Evidence.Refuses() && r.retriesLeft(nil) == 1
	paced := none.Paced > 0 || (none.OverRate && none.Eligible > 0)
	return paced && (banned || lastChance)
}

// outlastStart extends the wait of a patient request once, for it and the other connections of its session.
func (s *search) outlastStart(none *lease.NoMatch) {
	r := s.route
	if !none.Starting || !r.request.Patient || len(r.attempts) > 0 {
		return
	}
	r.request.Patient, s.end = false, r.began.Add(startWait)
	if r.session != nil {
		r.session.starting.Store(true)
	}
}

// seekRoom prepares to wait for other leases to end.
func (s *search) seekRoom(none *lease.NoMatch) {
	r := s.route
	crowded := none.Considered == 1 && none.AtCapacity > none.Paced && !none.OverRate
	if crowded {
		r.vacateExits()
	}
	if crowded && s.request.Stay > 0 && s.moveAt.IsZero() {
		s.moveAt = time.Now().Add(min(s.left()/2, maxCrowdedStay))
		r.rt.room.Leave(s.waiter) // it has entered for another obstacle
		s.waiter = nil
	}
	if r.rt.cfg.Gateway && none.Unhealthy < none.Considered && s.waiter == nil {
		s.waiter = r.rt.room.Enter(s.request, none, r.session.lastProxy())
	}
}

// worthWaiting reports whether to wait after a refusal. Once a working proxy has answered, waiting delays that answer, so the
// route waits only for proxies that are known to come free.
func (s *search) worthWaiting(none *lease.NoMatch) bool {
	r := s.route
	answered := slices.ContainsFunc(r.attempts, func(a *attempt) bool { return a.Evidence != blame.Unusable })
	switch {
	case none.Considered < s.request.Count:
		return len(r.attempts) == 0 && (none.Starting || !r.rt.cfg.Gateway && none.Excluded == 0)
	case s.staysClosed(none): // or the client may give up before it hears why
		return none.Starting
	case !answered, none.AtCapacity+none.Eligible >= s.request.Count:
		return true
	}
	return none.InCooldown > 0 && none.RetryAfter > 0 && none.RetryAfter < s.left()
}

// staysClosed reports whether a byte limit leaves no proxy within the wait. The RetryAfter of a proxy on trial is the end of that
// lease, which only a gateway keeps short enough to tell a trial from a long cooldown.
func (s *search) staysClosed(none *lease.NoMatch) bool {
	out := none.Closed
	if s.route.rt.cfg.Gateway {
		out += none.InCooldown
	}
	return none.Closed > 0 && out == none.Considered && none.RetryAfter > s.left()
}
