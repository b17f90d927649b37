package route

import (
	"cmp"
	"context"
	"io"
	"net/http"
	"strings"

	"github.com/proxyfleet/fleet/lease"
)

// RoundTrip sends a request with an absolute http or https URL, and returns the last result. The lease ends with the body.
func (r *Route) RoundTrip(req *http.Request) (*http.Response, error) {
	var x *exchange
	r.hasBody = hasBody(req)
	ctx, unsent := req.Context(), req.Body
	err := r.run(ctx, pageOf(req), func(ctx context.Context, a *attempt) (retry bool) {
		if x != nil {
			x.abort()
		}
		x = newExchange(ctx, r, a, req)
		x.run(unsent)
		if unsent = nil; x.verdict.Retry && (!x.sent.Load() || idempotent(req)) {
			unsent, retry = bodyAgain(req)
		}
		return retry
	})
	if unsent != nil {
		_ = unsent.Close()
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

func (r *Route) concludeHTTP(x *exchange) {
	r.end, x.last = x.abort, true
	r.conclude()
	if x.verdict.Outcome == lease.Banned {
		r.blameRedirect(x.request)
	}
	r.settleRequest(x.failure == nil)
}

// pageOf returns what requests have in common that a site should answer alike.
func pageOf(r *http.Request) string {
	return strings.Join([]string{cmp.Or(r.Method, http.MethodGet), r.URL.Host, r.URL.String(), r.Header.Get("Authorization")}, " ")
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
