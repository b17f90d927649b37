package route

import (
	"context"
	"io"
	"net/http"
	"net/url"
	"time"

	"github.com/proxyfleet/fleet/internal/request/blame"
	"github.com/proxyfleet/fleet/internal/request/history"
	"github.com/proxyfleet/fleet/lease"
)

// RoundTrip sends a request with an absolute http or https URL, and returns the last result. The lease ends with the body.
func (r *Route) RoundTrip(req *http.Request) (*http.Response, error) {
	ctx := req.Context()
	r.beginHTTP(withContent(req))
	x, err := r.exchanges(ctx, r.asked)
	if x == nil {
		r.visit.End(history.End{GaveUp: r.gaveUp(ctx)})
		r.visit.Close()
		return nil, r.rt.cfg.Export(r.unleased(ctx, err))
	}
	r.concludeHTTP(x)
	if err != nil && ctx.Err() != nil && x.failure == nil {
		x.failure = r.unleased(ctx, ctx.Err())
	}
	if x.attempt.Evidence != blame.Served && !ended(ctx) { // the client's next request may reach the server through another gateway
		defer r.visit.Settle()
	}
	return x.result()
}

// beginHTTP prepares the first attempt at a request. content stands for its body.
func (r *Route) beginHTTP(req *http.Request, content string) {
	r.asked = req
	r.body = hasBody(req)
	r.visit = r.rt.history.Visit(r.historyKeys(req, content))
	r.excludeDoubted(req.URL.Host)
	r.recallDrops(req.URL.Host)
}

// gaveUp returns the time after which the client has left, or 0.
func (r *Route) gaveUp(ctx context.Context) time.Duration {
	if ended(ctx) {
		return time.Since(r.began)
	}
	return 0
}

// exchanges makes the attempts at a request, and returns the one for the caller, if any. The error is that of [Route.run].
func (r *Route) exchanges(ctx context.Context, req *http.Request) (x *exchange, err error) {
	unsent := req.Body
	try := func(ctx context.Context, a *attempt) (retry bool) {
		if x != nil && !x.attempt.pending {
			x.abort()
		}
		r.signs = r.rt.signs.Of(ctx, r.request.Target)
		x = r.exchange(newExchange(ctx, r, a, req), unsent)
		unsent = nil
		if x.attempt.pending || x.mayRetry() {
			unsent, retry = bodyAgain(req)
		}
		return retry
	}
	err = r.run(ctx, try)
	for first := r.awaitStragglers(ctx, x); first != nil; first = r.awaitStragglers(ctx, x) {
		x = first
		if x.mayRetry() && r.goesOn(ctx, x.attempt) {
			err = r.run(ctx, try)
		}
	}
	if unsent != nil {
		_ = unsent.Close()
	}
	return x, err
}

// mayRetry reports whether another attempt may do better, and is safe.
func (x *exchange) mayRetry() bool {
	return x.verdict.Retry && (!x.sent.Load() || x.attempt.mayResend(x.request))
}

// exchange sends a request. It returns x with its result, x as a straggler, or an earlier straggler with its result.
func (r *Route) exchange(x *exchange, body io.ReadCloser) *exchange {
	usual := r.visit.Begin(x.attempt.lease.Lease)
	patience := r.patienceWith(x, usual)
	r.leaveBehind(x.attempt)
	x.permits = r.permitsFor(x.attempt)
	x.start(body, patience > 0 || len(r.late.all) > 0)
	first := r.await(x, patience)
	if first == nil {
		if r.overtaken(x) {
			return x
		}
		first = r.await(x, 0)
	}
	if first != x {
		r.prefer(first, x)
	}
	first.classify()
	if first.verdict.Retry {
		first.returnPermit()
	}
	r.noteSilence(first, usual)
	return first
}

func (r *Route) concludeHTTP(x *exchange) {
	r.end = x.abort
	x.last = true
	end := history.End{Attempts: r.evidence(), Retries: r.retried(), GaveUp: r.gaveUp(x.request.Context())}
	end.Location = r.boundLocation(x)
	if end.Location != "" {
		end.Lease = x.attempt.lease.ID
	}
	if x.review.grace > 0 {
		x.review.end = end
	} else {
		r.visit.End(end)
	}
	if x.verdict.Outcome == lease.Banned {
		r.blameRedirect(x)
	}
	r.settleRequest(x.request.URL.Host, x.failure == nil)
}

// boundLocation returns the digest of a URL that the client should next ask for from the same address, or "": that of a redirect, or
// of a redirect's request that it may retry.
func (r *Route) boundLocation(x *exchange) string {
	switch to, err := x.location(); {
	case r.request.Session != "":
	case err == nil:
		return history.Digest(addressOf(to))
	case r.follows != "" && r.facts(x.attempt, history.Prospect{}).keepsAddress():
		return r.visit.Location
	}
	return ""
}

// location returns where a redirect leads that the site has not marked as a refusal.
func (x *exchange) location() (*url.URL, error) {
	if x.failure != nil || x.attempt.Evidence != blame.Redirected {
		return nil, http.ErrNoLocation
	}
	return x.resp.Location()
}

func hasBody(r *http.Request) bool { return r.Body != nil && r.Body != http.NoBody }

// bodyAgain returns the body for another attempt, and reports whether there can be one.
func bodyAgain(r *http.Request) (io.ReadCloser, bool) {
	switch {
	case !hasBody(r):
		return r.Body, true
	case r.GetBody == nil:
		return nil, false
	}
	body, err := r.GetBody()
	if err != nil {
		return nil, false
	}
	return body, true
}
