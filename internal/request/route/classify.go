package route

import (
	"net/http"
	"strings"
	"time"

	"github.com/proxyfleet/fleet/internal/request/blame"
	"github.com/proxyfleet/fleet/internal/request/blockpage"
	"github.com/proxyfleet/fleet/internal/request/quota"
	"github.com/proxyfleet/fleet/lease"
)

// Verdict is the judgement of one HTTP attempt by itself. Package leasehttp documents its fields.
type Verdict struct {
	Outcome lease.Outcome
	Retry   bool
}

func (v Verdict) refuses() bool { return v.Outcome == lease.Banned || v.Outcome == lease.RateLimited }

// The marks of a block page.
const (
	markChallenge = "challenge" // a header that is built in
	markSign      = "sign"      // of the target's rule
)

// VerdictOnResponse returns the default verdict on a response.
func VerdictOnResponse(resp *http.Response) Verdict {
	switch code := resp.StatusCode; {
	case blockpage.IsChallenge(resp.Header):
		return Verdict{lease.Banned, true}
	case code == http.StatusTooManyRequests, code == http.StatusServiceUnavailable && quota.RetryAfter(resp.Header, time.Now()) > 0:
		return Verdict{lease.RateLimited, true}
	case code == http.StatusForbidden && quota.IsSpent(resp.Header, time.Now()):
		return Verdict{lease.RateLimited, true}
	case code == http.StatusForbidden, code == http.StatusUnavailableForLegalReasons:
		return Verdict{lease.Banned, true}
	case code >= http.StatusInternalServerError:
		return Verdict{Retry: code >= http.StatusBadGateway && code <= http.StatusGatewayTimeout}
	}
	return Verdict{Outcome: lease.OK}
}

// VerdictOnFailure returns the default verdict on the failure of a party.
func VerdictOnFailure(party string) Verdict {
	if party == Proxy {
		return Verdict{lease.Failed, true}
	}
	return Verdict{Retry: party != Client}
}

// classifyFailure returns the verdict and the evidence of an attempt without a response.
func (x *exchange) classifyFailure(e *Error) (Verdict, blame.Evidence) {
	cfg, usual := &x.route.rt.cfg, VerdictOnFailure(e.By)
	if usual.Retry = usual.Retry && !e.final; cfg.Classify == nil {
		return usual, e.evidence
	}
	own := cfg.Classify(nil, nil, cfg.Export(e))
	if own.Outcome == usual.Outcome || own.Outcome == lease.Failed && e.evidence == blame.Unanswered && e.Status != 0 {
		return own, e.evidence
	}
	return own, declared(own.Outcome)
}

// classifyResponse returns the verdict and the evidence of a response, and sets the mark of a block page.
func (x *exchange) classifyResponse(resp *http.Response, head []byte) (Verdict, blame.Evidence) {
	if x.seen != nil && x.seen.Declared != "" {
		return Verdict{x.seen.Declared, x.seen.Declared == lease.Banned}, x.declaredEvidence()
	}
	return x.classifyByRules(resp, head)
}

func (x *exchange) classifyByRules(resp *http.Response, head []byte) (Verdict, blame.Evidence) {
	classify, v := x.route.rt.cfg.Classify, VerdictOnResponse(resp)
	if classify != nil {
		v = classify(resp, head, nil)
	} else if blockpage.IsChallenge(resp.Header) {
		x.mark = markChallenge
	}
	switch {
	case classify != nil && v.Outcome != "" && v.Outcome != lease.OK:
	case x.asksForBlockPage(): // the client follows a redirect that was judged already
		x.mark = markSign
		return Verdict{Outcome: lease.Banned}, blame.SiteError
	case x.hasSign(resp, head):
		x.mark, v = markSign, Verdict{lease.Banned, true}
	case classify == nil && !v.refuses() && x.relayed() && isVendorStatus(resp.StatusCode):
		v = Verdict{Retry: true}
	}
	return v, x.evidenceOf(v)
}

func (x *exchange) hasSign(resp *http.Response, head []byte) bool {
	if x.seen != nil && x.seen.Blocked {
		return true
	}
	if x.route.signs.Text != "" {
		defer x.route.rt.decoding.Take(resp.Header)()
	}
	return blockpage.HasSign(x.route.signs, resp, head)
}

// asksForBlockPage reports whether the request is for the page to which its target redirects when it refuses, or the target that has
// sent the client here.
func (x *exchange) asksForBlockPage() bool {
	from, to := resultOf(x.request.Response), x.request.URL
	return blockpage.IsDestination(x.route.signs, to) || from != nil && blockpage.IsDestination(from.route.signs, to)
}

// evidenceOf returns what a verdict on the response shows about the proxy.
func (x *exchange) evidenceOf(v Verdict) blame.Evidence {
	switch banned := v.Outcome == lease.Banned; {
	case v.Outcome == lease.OK && redirects(x.resp):
		return blame.Redirected
	case banned && resultOf(x.request.Response) != nil:
		return blame.Forbidden // after a redirect, the ban may be that of another site
	case banned && x.mark != "":
		return blame.Challenged
	case banned && x.route.rt.cfg.Classify == nil:
		return blame.Forbidden
	case v.Outcome != "":
		return declared(v.Outcome)
	case x.relayed() && isVendorStatus(x.resp.StatusCode):
		return blame.Unanswered
	}
	return blame.SiteError
}

// declared returns the evidence of an outcome that is taken at its word.
func declared(o lease.Outcome) blame.Evidence {
	switch o {
	case lease.OK:
		return blame.Served
	case lease.Banned:
		return blame.Banned
	case lease.RateLimited:
		return blame.Limited
	case lease.Failed:
		return blame.Unusable
	case lease.Unreachable:
		return blame.Unreachable
	}
	return blame.None
}

// isVendorStatus reports whether proxies use a status for their own errors. Sites do too, so it proves nothing by itself.
func isVendorStatus(code int) bool {
	return code == http.StatusPaymentRequired || code >= http.StatusBadGateway && code < 600 && code != http.StatusHTTPVersionNotSupported
}

// isProxyError reports whether a response is marked as a proxy's own: by its status, by RFC 9209, or as Squid and tinyproxy do.
func isProxyError(resp *http.Response) bool {
	h := resp.Header
	return resp.StatusCode == http.StatusProxyAuthRequired || h.Get("X-Squid-Error") != "" || strings.Contains(h.Get("Proxy-Status"), "error=") ||
		resp.StatusCode >= http.StatusBadRequest && strings.HasPrefix(h.Get("Server"), "tinyproxy/")
}

func redirects(resp *http.Response) bool {
	return resp.StatusCode/100 == 3 && resp.Header.Get("Location") != ""
}
