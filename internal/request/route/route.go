package route

import (
	"cmp"
	"context"
	"net/http"
	"slices"
	"sync/atomic"
	"time"

	"github.com/proxyfleet/fleet/internal/network/dial"
	"github.com/proxyfleet/fleet/internal/request/blame"
	"github.com/proxyfleet/fleet/internal/request/history"
	"github.com/proxyfleet/fleet/internal/request/keeper"
	"github.com/proxyfleet/fleet/internal/request/meter"
	"github.com/proxyfleet/fleet/lease"
	"github.com/proxyfleet/fleet/traffic"
)

// Request says which proxies a route may use.
type Request struct {
	Selector map[string]string
	Target   string
	Session  string
	// Client is the name under which the route is counted. Two clients share no connection.
	Client string
	// Wait is the time to wait for free proxies, over all attempts.
	Wait time.Duration
	// Patient lets the wait last up to five minutes if the request finds a pool starting. It suits a Wait that is only a default.
	Patient bool
	// Address is the host and port that proxies are asked for, if that is not the host of an https URL.
	Address string
	// Unfit, if set, is told why the site may work only in a tunnel.
	Unfit func(reason string)
}

// Route is the way of one request. One goroutine calls either [Route.Tunnel] or [Route.RoundTrip], once.
type Route struct {
	record
	rt        *Router
	request   Request        // with the remaining Wait
	session   *Session       // or nil
	page      blame.Page     // of a tunnel
	visit     *history.Visit // of an HTTP request, or nil
	turn      history.Turn   // the latest
	retries   int            // as in Config
	ttl       time.Duration  // of its leases
	requestID string         // of its next lease, or ""
	signs     lease.Signs
	late      stragglers
	resort    resort
	budget    blame.Budget // for retries after its last failure
	advice    blame.Advice
	attempts  []*attempt
	excluded  []string      // proxies that further attempts do not use, and leases whose exits they do not
	bars      []blame.Bar   // proxies that they do not use for a while
	pause     time.Duration // before the next attempt
	brief     bool          // as in the last step
	paused    time.Duration // for all retries so far
	held      bool          // it has waited for its turn in a series of refusals
	follows   string        // the lease whose proxy it keeps because of a redirect, if any
	asked     *http.Request // or nil for a tunnel
	canary    bool          // no client has made the request
	body      bool          // the request has one
	stay      time.Duration // the longest rate limit that its session waits out: the whole wait, so that retries move no session
	moved     bool          // as in the last grant
	detour    bool          // the store has not moved the session to the proxy of the last grant
	end       func()        // ends the last attempt, or nil
}

// attempt is one try through one proxy.
type attempt struct {
	blame.Attempt
	lease      *keeper.Lease
	visit      *history.Visit // that of its route
	repeat     lease.Repeat
	took       time.Duration // from having a connection to the header of the response
	retryAfter time.Duration
	quota      lease.Quota
	spent      int            // the limit of the quota that has refused it
	reset      time.Duration  // until that is renewed, or 0
	resource   string         // the name of its quota, if any
	excused    bool           // a spent quota explains its refusal, so that it uses up no retry
	late       bool           // its answer did not come within the usual time
	pending    bool           // it is late, and goes on beside further attempts
	held       bool           // see blame.Verdict
	suspected  bool           // its page may be a block page
	unclear    bool           // the request has left, and neither site nor proxy has turned it down
	status     int            // of the response, or 0
	busy       bool           // the response has status 503, by which sites limit a rate
	weighed    blame.Evidence // that the history knows
	noted      blame.Evidence // that noteResort has seen
	fault      lease.Outcome  // that was reported, if any
	released   atomic.Bool
	flow       meter.Flow

	began       time.Time
	patience    time.Duration // see exitPatience
	sign        dial.Sign     // of a vendor's own error
	exitSuspect bool          // the exit of a rotating proxy may be the cause of its failure, and the next attempt has another
}

// provesPace reports whether the site has served the attempt as it serves an address that is within its limit. A redirect may lead
// to a block page. It does not count where that is taken at its word, because a success would end the series of bans.
func (r *Route) provesPace(a *attempt) bool {
	compared := r.compares() && !a.Rotating && !a.lease.Pacing.Fixed
	return a.fault == "" && (a.Evidence == blame.Served || a.Evidence == blame.Redirected && compared)
}

func (a *attempt) release() {
	if !a.released.Swap(true) {
		a.lease.ReleaseAs(a.visit.Background)
	}
}

// Begin returns the route for a request. With Config.Gateway it may fail, and the caller must close the route.
func (rt *Router) Begin(request Request) (_ *Route, err error) {
	r := &Route{rt: rt, request: request, retries: rt.cfg.Retries, ttl: cmp.Or(rt.cfg.TTL, defaultTTL), record: record{began: time.Now()}}
	if request.Session != "" {
		r.stay = max(request.Wait, 0)
	}
	if request.Session != "" && rt.cfg.Gateway {
		r.session, err = rt.sessions.enter(rt, request)
	}
	return r, err
}

// Close ends the tunnel or the response.
func (r *Route) Close() {
	if r.end != nil {
		r.end()
	}
	r.count(traffic.Canceled)
	if r.session != nil {
		r.rt.sessions.leave(r.session)
	}
}

// Lease returns the lease of the tunnel or the response.
func (r *Route) Lease() lease.Lease { return r.last().lease.Lease }

func (r *Route) last() *attempt { return r.attempts[len(r.attempts)-1] }

// run makes attempts at the page. try sets the evidence of each, and reports whether another proxy may do better. The error says why
// there was no lease for the next attempt. The caller concludes the route and releases the last attempt.
func (r *Route) run(ctx context.Context, try func(context.Context, *attempt) (retry bool)) error {
	for {
		a, err := r.nextAttempt(ctx)
		if err != nil {
			return err
		}
		trying, end := r.rt.span(ctx, "attempt", a.Proxy)
		retry := try(trying, a)
		a = r.last() // an earlier one may have got the answer
		end(a.Evidence != blame.None && !a.Evidence.Succeeded())
		if r.judge(ctx); !retry || !r.goesOn(ctx, a) {
			return nil
		}
	}
}

// goesOn reports whether another attempt follows a failed one, and prepares it.
func (r *Route) goesOn(ctx context.Context, a *attempt) bool {
	if ctx.Err() != nil || !r.plan(ctx, a) {
		return false
	}
	if !a.pending {
		a.release() // retries that kept their leases could wait for each other
	}
	r.rt.cfg.Logger.Debug("a request is tried again", "target", r.request.Target, "proxy", a.Proxy, "evidence", a.Evidence)
	return true
}

// nextAttempt leases a proxy, and adds an attempt through it.
func (r *Route) nextAttempt(ctx context.Context) (*attempt, error) {
	began := time.Now()
	leasing, end := r.rt.span(ctx, "lease", "")
	leasing, stop := r.late.until(leasing)
	defer stop()
	l, err := r.awaitLeaseUntilClose(leasing)
	end(err != nil)
	r.resort.ask = notAsking
	r.waited += time.Since(began)
	switch first := len(r.attempts) == 0; {
	case err != nil && first:
		r.countUnleased(ctx)
		return nil, err
	case err != nil:
		return nil, err
	case !first:
		r.rt.meter.Count(r.key(), traffic.Counts{Retries: 1})
	}
	a := &attempt{Attempt: blame.Attempt{Proxy: l.Proxy.FullName(), Rotating: l.Proxy.Rotating}, lease: l, began: time.Now()}
	a.visit = r.visit
	a.repeat = r.repeatOn(l)
	r.attempts = append(r.attempts, a)
	a.flow.Key, a.patience = r.key(), r.exitPatience(a)
	a.flow.Key.Country = r.countryOn(l.Lease)
	return a, nil
}

// awaitLeaseUntilClose is awaitLease, which [Router.Close] ends.
func (r *Route) awaitLeaseUntilClose(ctx context.Context) (*keeper.Lease, error) {
	if r.rt.cfg.Gateway {
		return r.awaitLease(ctx)
	}
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	defer r.rt.onClose(cancel)()
	l, err := r.awaitLease(ctx)
	if err != nil && r.rt.isClosed() {
		return nil, lease.ErrStopped
	}
	return l, err
}

func (r *Route) excludes(l lease.Lease) bool {
	return len(r.excluded) > 0 && (slices.Contains(r.excluded, l.Proxy.FullName()) || slices.Contains(r.excluded, l.ID))
}

// unleased is the error of a request for which there is no lease.
func (r *Route) unleased(ctx context.Context, err error) *Error {
	by := Fleet
	if ctx.Err() != nil {
		by = Client
	}
	return &Error{By: by, Doing: "leasing a proxy", Target: r.request.Target, Attempts: len(r.attempts), Err: err}
}
