package route

import (
	"time"

	"github.com/proxyfleet/fleet/internal/blame"
	"github.com/proxyfleet/fleet/internal/keeper"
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

func always[V any](V) bool { return true }

// settleRequest applies the end of an HTTP request to its session, if any. responded means that the client gets a response.
func (r *Route) settleRequest(responded bool) {
	switch a := r.last(); {
	case r.request.Session == "", a.Evidence == blame.None, a.fault != "":
	case responded && a.Evidence != blame.Refused:
		r.follow()
	default:
		r.countUnanswered(r.attempts[0])
	}
}

// countUnanswered counts a request that has not reached its site. After a whole series the next request begins another.
func (r *Route) countUnanswered(a *attempt) {
	key := sessionProxy{r.request.Session, a.Proxy}
	n := (r.rt.unanswered.Get(key) + 1) % maxUnanswered
	if r.rt.unanswered.Set(key, n, settleMemory, always); n == 0 && r.session != nil {
		r.session.giveUp(a.lease)
	}
}

// settleTunnel applies the first byte of a tunnel, or its end without one, to its session, if any.
func (r *Route) settleTunnel(to string) {
	switch a := r.last(); {
	case r.session == nil:
	case a.Evidence == blame.Refused:
		r.session.countDeadTunnel(a.lease, to)
	default:
		r.follow()
	}
}

// follow makes the proxy through which the site has answered that of the session, because the answer may bind a cookie to its
// address. The store ends a detour only for a success, so that is reported whatever the answer is.
func (r *Route) follow() {
	a, detour := r.last(), r.detour
	r.rt.unanswered.Set(sessionProxy{r.request.Session, a.Proxy}, 0, 0, func(n int) bool { return n > 0 })
	if r.session != nil {
		r.session.adopt(r)
		detour = r.session.confirm(a.lease)
	}
	if detour {
		r.report(a, lease.OK)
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
