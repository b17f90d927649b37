package route

import (
	"context"
	"io"
	"net/http"
	"slices"

	"github.com/proxyfleet/fleet/internal/request/blame"
	"github.com/proxyfleet/fleet/traffic"
)

// maxKnown is the size of the largest page that is fetched again to tell a run of bad URLs from an outage.
const maxKnown = 512 << 10

// noteKnown remembers a page that is harmless to fetch again: a small one without a query. It keeps no header that may hold a
// cookie or a key.
func (x *exchange) noteKnown() {
	r, req := x.route, x.request
	plain := (req.Method == "" || req.Method == http.MethodGet) && mayOverlap(req) && req.URL.RawQuery == "" && req.URL.User == nil
	if plain && x.resp.StatusCode == http.StatusOK && x.attempt.flow.Received <= maxKnown && !x.attempt.suspected &&
		r.follows == "" && r.visit.WantsKnown() {
		to, header := *req.URL, http.Header{"Host": {req.Host}}
		for _, name := range [...]string{"Accept", "Accept-Encoding", "Accept-Language"} {
			header[name] = slices.Clone(req.Header[name])
		}
		r.visit.Know(&blame.Known{URL: &to, Header: header, Address: r.request.Address})
	}
}

// fetchKnown asks for a known page through the proxy of a refused attempt. No client has asked for it, so it counts as a retry.
func (r *Route) fetchKnown(ctx context.Context, refused *attempt, known *blame.Known) blame.Evidence {
	if ended(ctx) || refused.released.Load() || r.admit(ctx, refused.lease) != nil {
		return blame.None
	}
	check := &Route{rt: r.rt, request: r.request, visit: r.visit, signs: r.signs, record: record{began: r.began}}
	check.request.Address, check.request.Unfit = known.Address, nil
	a := &attempt{Attempt: blame.Attempt{Proxy: refused.Proxy}, lease: refused.lease, began: refused.began}
	check.attempts, a.flow.Key = []*attempt{a}, refused.flow.Key
	a.released.Store(true) // the lease is that of the refused attempt
	req := &http.Request{Method: http.MethodGet, URL: known.URL, Host: known.Header.Get("Host"), Header: known.Header.Clone()}
	req.Header.Del("Host")
	if r.agent != nil { // or else it has that of net/http, like the refused request
		req.Header["User-Agent"] = r.agent
	}

	x := newExchange(ctx, check, a, req)
	defer x.abort()
	x.start(nil, false)
	if x.classify(); x.failure == nil && x.resp.Body != nil {
		_, _ = io.CopyN(io.Discard, timedReader{x, x.resp.Body}, maxKnown)
		_ = x.resp.Body.Close()
	}
	r.rt.meter.Count(a.flow.Key, traffic.Counts{Retries: 1})
	check.countRefusal(a)
	return a.Evidence
}
