package route

import (
	"context"
	"net/http"

	"github.com/proxyfleet/fleet/internal/request/blame"
	"github.com/proxyfleet/fleet/internal/request/history"
)

// exchangeKey is the key under which the context of a response's Request carries the exchange.
type exchangeKey struct{}

// resultOf returns the exchange that got a response, or nil.
func resultOf(resp *http.Response) *exchange {
	if resp == nil || resp.Request == nil {
		return nil
	}
	x, _ := resp.Request.Context().Value(exchangeKey{}).(*exchange)
	return x
}

// Result returns the proxy and the verdict of a response. They are zero for a response that did not come from a route.
func Result(resp *http.Response) (proxy string, v Verdict) {
	if x := resultOf(resp); x != nil {
		return x.attempt.Proxy, x.verdict
	}
	return "", Verdict{}
}

// Mark returns how a response was recognised as a block page: "challenge", "sign", or "" if it was not.
func Mark(resp *http.Response) string {
	if x := resultOf(resp); x != nil {
		return x.mark
	}
	return ""
}

// blameRedirect treats a page that refuses every proxy after a redirect as a block page: the refusal is that of the site that
// redirected, for the proxy that it saw.
func (r *Route) blameRedirect(page *exchange) {
	x := redirector(page.request, r.request.Target)
	if x == nil || x.mark != "" {
		return
	}
	a := &attempt{Attempt: x.attempt.Attempt, lease: x.attempt.lease, repeat: x.attempt.repeat}
	switch a.retryAfter = page.attempt.retryAfter; {
	case page.mark != "":
		a.Evidence = blame.Challenged
	case r.rt.cfg.Classify != nil, page.isDeclaredBan():
		a.Evidence = blame.Banned
	default:
		a.Evidence = blame.Forbidden
	}
	x.revise(page.request.Context(), a)
}

// revise judges an exchange again that has ended, as the attempt that it has turned out to be.
func (x *exchange) revise(ctx context.Context, a *attempt) {
	refused := Route{rt: x.route.rt, request: x.route.request, asked: x.route.asked, visit: x.route.visit, retries: x.route.retries, attempts: []*attempt{a}}
	refused.judge(ctx)
	refused.visit.End(history.End{Attempts: refused.evidence()})
	refused.visit.Close()
}

// redirector returns the exchange that redirected the client to a request for target, or nil. In a chain of redirects it is the
// last one for another target, or else the last one.
func redirector(req *http.Request, target string) *exchange {
	for resp := req.Response; resultOf(resp) != nil; resp = resp.Request.Response {
		if x := resultOf(resp); x.route.request.Target != target {
			return x
		}
	}
	return resultOf(req.Response)
}
