package route

import (
	"github.com/proxyfleet/fleet/internal/blame"
	"github.com/proxyfleet/fleet/lease"
)

// settleRequest applies the end of an HTTP request to its session, if any. responded means that the client gets a response.
func (r *Route) settleRequest(responded bool) {
	switch a := r.last(); {
	case r.request.Session == "", a.Evidence == blame.None, a.fault != "":
	case responded && a.Evidence != blame.Refused:
		r.follow()
	case r.rt.unanswered.add(r.request, r.attempts[0].Proxy) && r.session != nil:
		r.session.giveUp(r.attempts[0].lease)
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
	if r.rt.unanswered.end(r.request); r.session != nil {
		r.session.adopt(r)
		detour = r.session.confirm(a.lease)
	}
	if detour {
		r.report(a, lease.OK)
	}
}
