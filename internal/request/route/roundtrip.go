package route

import (
	"context"
	"io"
	"net/http"
	"net/url"
	"time"

	"github.com/proxyfleet/fleet/internal/request/blame"
	"github.com/proxyfleet/fleet/lease"
)

// RoundTrip sends a request with an absolute http or https URL, and returns the last result. The lease ends with the body.
func (r *Route) RoundTrip(req *http.Request) (*http.Response, error) {
	ctx, address := req.Context(), addressOf(req.URL)
	req, content := withContent(req)
	r.asked = req
	r.body = hasBody(req)
	r.visit = r.visitOf(req, address+" "+content)
	r.page, r.advice, r.final = r.visit.Page, r.visit.Advise(), r.rt.cfg.Retries == 0 || !idempotent(req)
	if r.compares() {
		r.bars = r.visit.Bars()
	}
	if r.request.Session == "" {
		r.follows = r.visit.Follows(address)
	}
	r.excludeDoubted(req.URL.Host)
	r.recallDrops(req.URL.Host)
	x, err := r.exchanges(ctx, req)
	if ended(ctx) {
		r.visit.GaveUp(time.Since(r.began))
	}
	if x == nil {
		return nil, r.rt.cfg.Export(r.unleased(ctx, err))
	}
	r.concludeHTTP(x)
	if err != nil && ctx.Err() != nil && x.failure == nil {
		x.failure = r.unleased(ctx, ctx.Err())
	}
	return x.result()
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
		if unsent = nil; x.attempt.pending || x.verdict.Retry && (!x.sent.Load() || idempotent(req)) {
			unsent, retry = bodyAgain(req)
		}
		return retry
	}
	err = r.run(ctx, try)
	for first := r.awaitStragglers(ctx, x); first != nil; first = r.awaitStragglers(ctx, x) {
		if x = first; x.verdict.Retry && r.goesOn(ctx, x.attempt) {
			err = r.run(ctx, try)
		}
	}
	if unsent != nil {
		_ = unsent.Close()
	}
	return x, err
}

// exchange sends a request. It returns x with its result, x as a straggler, or an earlier straggler with its result.
func (r *Route) exchange(x *exchange, body io.ReadCloser) *exchange {
	var usual time.Duration
	x.attempt.number, usual = r.visit.Begin(x.attempt.Proxy, x.attempt.Rotating)
	patience := r.patienceWith(x, usual)
	r.leaveBehind(x.attempt)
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
	r.noteSilence(first, usual)
	return first
}

func (r *Route) concludeHTTP(x *exchange) {
	r.end, x.last = x.abort, true
	r.conclude()
	r.noteRetries()
	if to, err := x.location(); err == nil && r.request.Session == "" {
		r.visit.Redirected(addressOf(to), x.attempt.lease.ID)
	}
	if x.verdict.Outcome == lease.Banned {
		r.blameRedirect(x)
	}
	r.settleRequest(x.request.URL.Host, x.failure == nil)
}

// location returns where a redirect leads that the site has not marked as a refusal.
func (x *exchange) location() (*url.URL, error) {
	if x.failure != nil || x.attempt.Evidence != blame.Redirected {
		return nil, http.ErrNoLocation
	}
	return x.resp.Location()
}

// mayOverlap reports whether a site may work on a request twice at the same time, and is expected to answer it at once.
func mayOverlap(r *http.Request) bool {
	safe := r.Method == "" || r.Method == http.MethodGet || r.Method == http.MethodHead
	return safe && !hasBody(r) && r.Header.Get("Upgrade") == "" && r.Header.Get("Accept") != "text/event-stream"
}

// idempotent reports whether a site may see a request twice.
func idempotent(r *http.Request) bool {
	return replayable(r) || r.Method == http.MethodPut || r.Method == http.MethodDelete
}

// replayable reports whether net/http repeats a request by itself when a reused connection turns out to be closed.
func replayable(r *http.Request) bool {
	switch r.Method {
	case "", http.MethodGet, http.MethodHead, http.MethodOptions, http.MethodTrace:
		return true
	}
	return r.Header.Get("Idempotency-Key") != "" || r.Header.Get("X-Idempotency-Key") != ""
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
