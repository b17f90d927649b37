package route

import (
	"context"
	"io"
	"net/http"
	"net/url"
	"strings"
	"time"

	"github.com/proxyfleet/fleet/internal/request/blame"
	"github.com/proxyfleet/fleet/traffic"
)

// maxCanary is how much of the answer to a canary request is read.
const maxCanary = 64 << 10

// canaryRequest returns the canary request for a refused one. It has no header that may hold a cookie or a key.
func canaryRequest(refused *http.Request, kind blame.Canary) *http.Request {
	to := &url.URL{Scheme: refused.URL.Scheme, Host: refused.URL.Host, Path: "/"}
	first, rest, _ := strings.Cut(strings.TrimPrefix(refused.URL.Path, "/"), "/")
	if kind == blame.Section && rest != "" {
		to.Path = "/" + first + "/"
	}
	header := http.Header{}
	for _, name := range [...]string{"User-Agent", "Accept", "Accept-Encoding", "Accept-Language"} {
		if values, ok := refused.Header[name]; ok {
			header[name] = values
		}
	}
	return &http.Request{Method: http.MethodGet, URL: to, Host: refused.Host, Header: header}
}

// sendCanary sends a canary request through the proxy of a refused attempt. No client has asked for it, so it counts as a retry.
func (r *Route) sendCanary(ctx context.Context, refused *attempt, kind blame.Canary) blame.Evidence {
	if ended(ctx) || refused.released.Load() || r.admit(ctx, refused.lease) != nil {
		return blame.None
	}
	a := &attempt{Attempt: blame.Attempt{Proxy: refused.Proxy}, lease: refused.lease, began: refused.began}
	a.flow.Key = refused.flow.Key
	a.released.Store(true) // the lease is that of the refused attempt
	check := &Route{rt: r.rt, request: r.request, visit: r.visit, signs: r.signs, attempts: []*attempt{a}, record: record{began: time.Now()}}
	check.request.Unfit = nil
	check.canary = true

	ctx, cancel := context.WithTimeout(ctx, canaryTimeout)
	defer cancel()
	x := newExchange(ctx, check, a, canaryRequest(r.asked, kind))
	x.start(nil, false)
	x.classify()
	if x.failure == nil && x.resp.Body != nil {
		_, _ = io.CopyN(io.Discard, timedReader{x, x.resp.Body}, maxCanary)
		_ = x.resp.Body.Close()
	}
	x.abort()

	r.rt.meter.Count(a.flow.Key, traffic.Counts{Retries: 1})
	check.countRefusal(a)
	check.result = resultFor(a.Evidence)
	r.canaries = append(r.canaries, check.Summary())
	r.rt.cfg.Logger.Debug("a canary request was sent", "target", r.request.Target, "proxy", a.Proxy, "status", a.status)
	return a.Evidence
}

// Canaries describes the canary requests of a route that is closed.
func (r *Route) Canaries() []traffic.Request { return r.canaries }
