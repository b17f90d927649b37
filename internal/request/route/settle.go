package route

import (
	"time"

	"github.com/proxyfleet/fleet/internal/network/dial"
	"github.com/proxyfleet/fleet/internal/request/blame"
	"github.com/proxyfleet/fleet/internal/request/keeper"
	"github.com/proxyfleet/fleet/lease"
)

const (
	// maxUnanswered is how many requests in a row may fail to reach their site before a session doubts its proxy.
	maxUnanswered = 3
	// settleMemory is how long a router remembers such requests, and that a client reports. A learned pace lasts as long.
	settleMemory = time.Hour
)

type (
	sessionProxy struct{ session, proxy string }
	clientTarget struct{ client, target string }
)

// keyOn identifies the session of a route on the proxy of an attempt.
func (r *Route) keyOn(a *attempt) sessionProxy { return sessionProxy{sessionKey(r.request), a.Proxy} }

func always[V any](V) bool { return true }

// streak is a series of requests of a session that have not reached their site.
type streak struct {
	length int
	began  time.Time
}

// settleRequest applies the end of an HTTP request to its session, if any. responded means that the client gets a response.
func (r *Route) settleRequest(host string, responded bool) {
	switch a := r.last(); {
	case a.Evidence == blame.None && !a.stalled(), a.fault != "", a.refusedByVendor(), a.sign == dial.Busy:
	case responded && a.Evidence != blame.Unanswered:
		r.follow(host)
	case r.request.Session != "":
		r.countUnanswered(r.attempts[0], host)
	}
}

// settleTunnel applies the first byte of a tunnel, or its end without one, to its session, if any.
func (r *Route) settleTunnel(to string, opened bool) {
	switch a := r.last(); {
	case a.Evidence == blame.Served:
		r.follow(to)
	case r.session == nil, a.Evidence != blame.Unanswered && !a.stalled(), a.refusedByVendor(), a.sign == dial.Busy:
	case a.Rotating:
		r.countUnanswered(r.attempts[0], to)
	case opened:
		r.session.countDeadTunnel(a.lease, to)
	}
}

// doubts reports whether an unanswered attempt completes a series of its session.
func (r *Route) doubts(a *attempt) bool {
	return r.request.Session != "" && r.rt.unanswered.Get(r.keyOn(a)).length >= maxUnanswered-1
}

// countUnanswered counts a request that has not reached its host. After a whole series the next request begins another.
func (r *Route) countUnanswered(a *attempt, host string) {
	if a.Rotating {
		r.doubtExit(a, host)
	}
	key := r.keyOn(a)
	s := r.rt.unanswered.Get(key)
	if s.length == 0 {
		s.began = time.Now()
	}
	s.length = (s.length + 1) % maxUnanswered
	switch r.rt.unanswered.Set(key, s, settleMemory, always); {
	case s.length > 0:
	case a.Rotating && r.rt.reached.Get(host).After(s.began): // other addresses get through, so that of the session is dead
		r.report(a, lease.Unreachable)
	case r.session != nil && !a.Rotating:
		r.session.giveUp(a.lease)
	}
}

// follow makes the proxy through which the site has answered that of the session, because the answer may bind a cookie to its
// address. The store ends a detour only for a success, so that is reported whatever the answer is.
func (r *Route) follow(host string) {
	a, detour := r.last(), r.detour
	if a.Rotating {
		r.tie(a, host)
	}
	if r.request.Session == "" {
		return
	}
	r.rt.unanswered.Take(r.keyOn(a))
	if a.lease.Fallback && !a.Evidence.Succeeded() { // it is worth its price only with a page, so the store decides anew
		if r.session != nil {
			r.session.giveUp(a.lease)
		}
		return
	}
	if r.session != nil {
		r.session.adopt(r)
		detour = r.session.confirm(a.lease)
	}
	if detour {
		r.report(a, lease.OK)
		r.visit.Settle()
	}
}

// presumeServed reports a success for a request in a tunnel that the client has followed with another. That says something only
// of a client that reports its rate limits. Without successes, the pace that it has taught the store would never rise again.
func (r *Route) presumeServed(l *keeper.Lease) {
	target := r.request.Target
	if paced, _ := l.Paces(target); paced && r.session != nil && r.rt.reporters.Get(clientTarget{r.request.Client, target}) {
		_ = l.Report(lease.Report{Outcome: lease.OK, Target: target}) // the keeper logs an error
	}
}
