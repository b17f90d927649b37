package route

import (
	"cmp"
	"context"
	"net/http"
	"time"

	"github.com/proxyfleet/fleet/internal/request/blame"
	"github.com/proxyfleet/fleet/lease"
	"github.com/proxyfleet/fleet/traffic"
)

// Recorder is the part of the gateway's Recorder that only the router can serve.
type Recorder interface {
	// SessionsChanged gets 1 for a new session, and -1 at its end.
	SessionsChanged(by int)
	// Transferred gets the bytes of each reading of a flow.
	Transferred(sent, received int64)
}

// record is what a route notes for [Route.Summary].
type record struct {
	began             time.Time
	waited, firstByte time.Duration
	starved           bool // the store has had no proxy for it
	result            traffic.Result
	refusal           string
	status            int
	canaries          []traffic.Request
	counted           func() // is called once there is a result, or nil
}

// Flush delivers the reports, releases and counts that wait in the background.
func (rt *Router) Flush(ctx context.Context) error {
	return cmp.Or(rt.history.Flush(ctx), rt.meter.Flush(ctx))
}

// OnResult has done called once the request has its result: at a failure, or at the end of the body. That may be before
// [Route.RoundTrip] returns.
func (r *Route) OnResult(done func()) { r.counted = done }

// Summary describes a route that is closed.
func (r *Route) Summary() traffic.Request {
	s := traffic.Request{
		Key: r.key(), Result: r.result, Refusal: r.refusal, Status: r.status, Attempts: len(r.attempts),
		Waited: r.waited, FirstByte: r.firstByte, Duration: time.Since(r.began),
	}
	for _, a := range r.attempts {
		s.Sent, s.Received = s.Sent+a.flow.Sent, s.Received+a.flow.Received
	}
	return s
}

// key returns the key of the last attempt, if there is one.
func (r *Route) key() traffic.Key {
	key := traffic.Key{Client: r.request.Client, Target: r.request.Target}
	if len(r.attempts) > 0 {
		key.Proxy = r.last().Proxy
	}
	return key
}

// count counts the request, unless it has a result already.
func (r *Route) count(result traffic.Result) {
	if r.result != "" {
		return
	}
	r.result = result
	c := traffic.Counts{Requests: 1, WaitMillis: r.waited.Milliseconds()}
	switch {
	case result == traffic.OK && r.status == 0:
		c.Successes, c.Tunneled = 1, 1
	case result == traffic.OK && r.status >= http.StatusMultipleChoices && r.status != http.StatusNotModified:
		c.Successes, c.Pageless = 1, 1
	case result == traffic.OK:
		c.Successes = 1
	case result == traffic.NoProxy:
		c.Unserved = 1
	}
	r.rt.meter.Count(r.key(), c)
	if r.counted != nil {
		r.counted()
	}
}

// countUnleased counts a request without an attempt. A client that tires of waiting has had no proxy, too.
func (r *Route) countUnleased(ctx context.Context) {
	if ctx.Err() != nil && !r.starved && r.waited < storePause {
		r.count(traffic.Canceled)
	} else {
		r.count(traffic.NoProxy)
	}
}

func (rt *Router) countRefusal(key traffic.Key, outcome lease.Outcome) {
	if outcome == lease.Banned {
		rt.meter.Count(key, traffic.Counts{Bans: 1})
	}
	if outcome == lease.RateLimited {
		rt.meter.Count(key, traffic.Counts{RateLimits: 1})
	}
}

func (rt *Router) sessionsChanged(by int) {
	if rt.cfg.Recorder != nil {
		rt.cfg.Recorder.SessionsChanged(by)
	}
}

// resultAfter returns the result of a request whose last exchange has ended.
func (x *exchange) resultAfter(how ending) traffic.Result {
	switch {
	case how != broken && x.mark != "":
		return traffic.Forbidden
	case how == closedEarly && x.route.rt.cfg.Gateway && x.attempt.Evidence == blame.Served && x.resp.StatusCode != http.StatusSwitchingProtocols:
		return traffic.Canceled // the client has not had the whole page
	case how != broken, x.failure != nil, x.resp.StatusCode == http.StatusSwitchingProtocols:
		return resultFor(x.attempt.Evidence)
	case x.request.Context().Err() != nil:
		return traffic.Canceled
	}
	return traffic.Broken
}

func resultFor(e blame.Evidence) traffic.Result {
	switch e {
	case blame.Served, blame.Redirected:
		return traffic.OK
	case blame.Forbidden, blame.Challenged, blame.Banned:
		return traffic.Forbidden
	case blame.Limited:
		return traffic.RateLimited
	case blame.SiteError:
		return traffic.SiteError
	case blame.Unanswered, blame.Unusable:
		return traffic.Failed
	case blame.None:
	}
	return traffic.Canceled
}

// span begins a span, if there is a tracer.
func (rt *Router) span(ctx context.Context, name, proxy string) (_ context.Context, end func(failed bool)) {
	if rt.cfg.Span == nil {
		return ctx, func(bool) {}
	}
	return rt.cfg.Span(ctx, name, proxy)
}
