package route

import (
	"github.com/proxyfleet/fleet/internal/request/blame"
	"github.com/proxyfleet/fleet/lease"
)

// planRetry reports whether another attempt follows one that has been judged, and excludes its proxy if that must not be used.
func (r *Route) planRetry(a *attempt) bool {
	switch {
	case !r.mayRetry(a):
		return false
	case a.refusedByVendor():
	case a.Rotating:
		r.leaveExit(a)
		return true
	case a.fault != "" && a.fault != lease.Failed:
		return true // the store keeps the proxy back until its cooldown ends
	case a.fault == "" && r.request.Session != "" && r.insistsOn(a):
		return r.rt.cfg.Classify != nil && a.Evidence != blame.Refused // the caller has asked for it
	}
	r.excluded = append(r.excluded, a.Proxy)
	return true
}

// insistsOn reports whether a request of a session must not go through another proxy, although its own has failed without proof
// of a fault. The site would see the cookies of the session from two addresses.
func (r *Route) insistsOn(a *attempt) bool {
	if a.Evidence == blame.Challenged {
		return r.visit.Credentials
	}
	if a.Evidence != blame.Refused {
		return a.Evidence != blame.None
	}
	return a.unclear && r.rt.unanswered.Get(sessionProxy{r.request.Session, a.Proxy}).length < maxUnanswered-1
}
