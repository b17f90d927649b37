package route

import (
	"context"
	"net/http"
	"sync/atomic"
	"time"

	"github.com/proxyfleet/fleet/internal/request/blame"
	"github.com/proxyfleet/fleet/internal/request/history"
	"github.com/proxyfleet/fleet/lease"
)

// A crawler may find that a page is a block page only when it parses it. The comparisons cannot take a success back: it has shown that
// the URL is not the cause of other refusals, and has ended a backoff. So once a crawler has reported a page of a target, they
// learn of its further pages only after a grace period, which is twice as long as its reports take.

const (
	minGrace, maxGrace = 50 * time.Millisecond, 10 * time.Second
	// graceMemory is for how long a grace period applies after the report that has needed it.
	graceMemory = 10 * time.Minute
	// A report that has missed the grace period cannot be compared. It starts a cooldown of missedCooldown, at most once in
	// missedInterval for a target, because the URL may be the cause.
	missedCooldown, missedInterval = time.Second, time.Minute
)

// review is the state of a response that the crawler may report.
type review struct {
	grace    time.Duration // 0 if its verdict is final
	end      history.End   // that the history gets after it
	ended    time.Time     // of the exchange
	open     atomic.Bool   // until the first of report and end of the grace period
	reported atomic.Bool
}

// beginReview keeps a page from the comparisons, if the crawler may report it. A stated quota cannot wait.
func (x *exchange) beginReview() {
	r, a := x.route, x.attempt
	if r.rt.cfg.Gateway || !r.compares() || a.Rotating || a.Evidence != blame.Served || a.status >= http.StatusBadRequest || a.quota.Limit > 0 {
		return
	}
	x.review.grace = r.rt.graces.Get(r.request.Target)
	if x.review.grace > 0 {
		a.weighed = a.Evidence
		x.review.open.Store(true)
	}
}

// endReview tells history and store what the page was. Block pages wait as long as the others, or they would seem to come in a row.
func (x *exchange) endReview(how ending) {
	r, ctx := x.route, context.WithoutCancel(x.request.Context())
	accepted := x.review.open.Swap(false)
	if !accepted {
		x.revise(ctx, x.refusal(blame.Challenged))
		return
	}
	r.visit.Weigh(ctx, history.Answer{Answer: r.answer(x.attempt)})
	r.visit.End(x.review.end)
	if how != broken {
		r.report(x.attempt, lease.OK)
	}
	r.visit.Close()
}

// refusal returns the attempt of an exchange that has ended, with other evidence.
func (x *exchange) refusal(e blame.Evidence) *attempt {
	a := &attempt{Attempt: x.attempt.Attempt, lease: x.attempt.lease, repeat: x.attempt.repeat}
	a.Evidence = e
	a.released.Store(true)
	return a
}

// ReportBlocked treats a response that has passed for a page as a block page. It reports whether the response came from a route.
func ReportBlocked(resp *http.Response) bool {
	x := resultOf(resp)
	if x == nil {
		return false
	}
	again := x.review.reported.Swap(true)
	if again || x.verdict.refuses() {
		return true
	}
	inTime := x.review.open.Swap(false)
	x.abort() // or the end of a long body would report a success afterwards
	r := x.route
	grace := min(max(2*time.Since(x.review.ended), minGrace), maxGrace)
	r.rt.graces.Set(r.request.Target, grace, graceMemory, func(known time.Duration) bool { return known <= grace })
	switch {
	case inTime:
	case !r.compares(), x.attempt.Rotating:
		x.revise(context.WithoutCancel(x.request.Context()), x.refusal(blame.Banned))
	default:
		x.reportMissed()
	}
	return true
}

func (x *exchange) reportMissed() {
	r, a := x.route, x.refusal(blame.Banned)
	r.countRefusal(a)
	first := r.rt.missed.Set(r.request.Target, true, missedInterval, unset)
	if first {
		a.retryAfter = missedCooldown
		r.report(a, lease.Banned)
		r.visit.Settle()
	}
}
