package route

import (
	"net/http"
	"time"

	"github.com/proxyfleet/fleet/internal/network/dial"
	"github.com/proxyfleet/fleet/internal/request/blame"
)

// accountMemory is for how long one destination counts only once against the account of a proxy.
const accountMemory = time.Minute

type proxyTarget struct{ proxy, target string }

func unset(known bool) bool { return !known }

// weighSign applies the sign of a failure to its attempt.
//
// An error of the account is a failure of the proxy, but only once for each target: some proxies refuse single destinations in that
// way, and a site can forge the sign. The store suspends a proxy after several failures, and the first has it probed. Inside a
// tunnel, which the account has just opened, all targets count as one, so that a site with several hosts causes only that probe.
func (r *Route) weighSign(a *attempt, e *Error) {
	a.sign = e.sign
	a.exitSuspect = a.Rotating && e.evidence == blame.Unanswered && (a.sign == "" || a.sign == dial.NoExit)
	if !a.sign.OfAccount() {
		return
	}
	rt, source := r.rt, proxyTarget{a.Proxy, r.request.Target}
	if e.inTunnel {
		source.target = ""
	}
	if rt.accountErrors.Set(source, true, accountMemory, unset) {
		e.evidence = blame.Unusable
	}
	if rt.accountErrors.Set(proxyTarget{proxy: string(a.sign)}, true, accountMemory, unset) { // a list may have many ports of one account
		rt.cfg.Logger.Warn("a vendor refuses the account", "proxy", a.Proxy, "target", r.request.Target, "reason", string(a.sign))
	}
	if r.session != nil {
		r.session.giveUp(a.lease)
	}
}

// refusedByVendor reports whether no exit of the attempt's proxy can serve the request.
func (a *attempt) refusedByVendor() bool { return a.sign.OfAccount() || a.sign == dial.Denied }

// signOf returns the sign of a response. Inside a tunnel, only a vendor that signs HTTPS itself can have set one.
func (x *exchange) signOf(resp *http.Response) dial.Sign {
	switch {
	case x.relayed():
		return dial.SignOf(resp.StatusCode, resp.Header, x.attempt.Rotating)
	case x.attempt.Rotating:
		return dial.BrightDataSign(resp.StatusCode, resp.Header)
	}
	return ""
}
