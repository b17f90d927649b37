package history

import (
	"cmp"
	"context"
	"slices"
	"sync"
	"time"

	"github.com/proxyfleet/fleet/internal/request/blame"
	"github.com/proxyfleet/fleet/internal/request/history/shared"
	"github.com/proxyfleet/fleet/lease"
)

// maxNumbered is how many attempts of one request an entry remembers.
const maxNumbered = 16

// entry applies the events of one request to a history. It is safe for concurrent use.
type entry struct {
	keys   Keys
	slot   *shared.Slot
	report Reporter

	mu       sync.Mutex
	visit    *blame.Visit
	follows  string
	attempts []numbered
	quota    lease.Quota // of the last page, as the store should hear of it
}

type numbered struct {
	lease  string
	number blame.Number
}

func (c *Client) newEntry(k Keys) *entry {
	h, s := c.local()
	return &entry{keys: k, slot: s, report: c.report, visit: h.Visit(k.Place, k.Caller)}
}

func (e *entry) apply(ctx context.Context, ev *event) (r reply) {
	e.mu.Lock()
	if ev.Open {
		r.Opening = e.open()
	}
	if ev.Hold && !e.keys.Classified {
		r.Turn = e.turn()
	}
	if ev.Begin != nil {
		_, r.Patience = e.begin(*ev.Begin)
	}
	var confirmed []blame.Refusal
	if ev.Answer != nil {
		r.Verdict, confirmed = e.weigh(ev.Answer)
	}
	if ev.Retrying != blame.None {
		r.Prospect = Prospect{e.visit.HasServed(), e.visit.Budget(ev.Retrying), e.visit.Bars(), e.visit.QuotaReset()}
	}
	if ev.End != nil {
		e.end(ev.End)
	}
	if ev.Look != nil {
		e.visit.Looked(ev.Look.Proxy, ev.Look.Suspected)
	}
	e.mu.Unlock()

	for _, refusal := range confirmed { // without the lock, because the store may wait for its log
		on := lease.Lease{ID: refusal.Lease, Target: e.keys.Target, Proxy: lease.Endpoint{Name: refusal.Proxy}}
		e.report(ctx, on, reportOf(refusal, on.Target))
	}
	return r
}

func (e *entry) open() Opening {
	o := Opening{Advice: e.visit.Advise()}
	if !e.keys.Session {
		e.follows = cmp.Or(e.follows, e.visit.Follows(e.keys.Location))
		o.Follows = e.follows
		return o
	}
	o.Patience = e.visit.Patience(false)
	o.ExitPatience = e.visit.Patience(true)
	if e.slot.Repeat != nil {
		o.Repeat = lease.Repeat(e.slot.Repeat(e.keys.Target))
	}
	return o
}

func (e *entry) turn() Turn {
	t := Turn{Wait: e.visit.Hold(), Bars: e.visit.Bars(), Part: e.visit.Part()}
	t.LastStart, t.Doubt = e.visit.LastStart()
	return t
}

func (e *entry) begin(b begin) (blame.Number, time.Duration) {
	number, patience := e.visit.Begin(b.Proxy, b.Rotating)
	if len(e.attempts) == maxNumbered {
		e.attempts = slices.Delete(e.attempts, 0, 1)
	}
	e.attempts = append(e.attempts, numbered{b.Lease, number})
	return number, patience
}

// numberOf returns the number of an answer. An attempt that has begun under another leader gets one now.
func (e *entry) numberOf(a *Answer) blame.Number {
	for _, known := range slices.Backward(e.attempts) {
		if known.lease == a.Lease {
			return known.number
		}
	}
	number, _ := e.begin(begin{a.Lease, a.Proxy, a.Rotating})
	return number
}

// weigh returns the verdict on an answer, and the refusals to report.
func (e *entry) weigh(a *Answer) (v Verdict, confirmed []blame.Refusal) {
	if a.Evidence.Ambiguous() {
		v.Past = e.visit.Recall(a.Proxy)
	}
	if e.keys.Classified {
		return v, nil
	}
	verdict := e.compare(a)
	v = Verdict{Past: v.Past, Compared: verdict.Compared, Held: verdict.Held, Check: verdict.Check}
	confirmed = worthReporting(verdict.Confirmed)
	for _, refusal := range confirmed {
		if slices.ContainsFunc(e.attempts, func(own numbered) bool { return own.lease == refusal.Lease }) {
			v.Reported = append(v.Reported, Reported{refusal.Lease, reportOf(refusal, e.keys.Target)})
		}
	}
	return v, confirmed
}

func (e *entry) compare(a *Answer) blame.Verdict {
	answer := a.Answer
	answer.Number = e.numberOf(a)
	if a.Canary != nil {
		return e.visit.Checked(answer, *a.Canary)
	}
	if a.Quota.Limit > 0 && !a.Rotating {
		e.quota = e.visit.Quota(answer, a.Quota)
	}
	return e.visit.Weigh(answer)
}

func (e *entry) end(end *End) {
	if end.GaveUp > 0 {
		e.visit.GaveUp(end.GaveUp)
	}
	if len(end.Attempts) > 0 {
		e.visit.Record(end.Attempts)
	}
	if r := end.Retries; r.Count > 0 {
		e.visit.Retried(r.Kind, r.Count, r.Waited, r.Cured)
	}
	if end.Location != "" {
		e.visit.Redirected(end.Location, end.Lease)
	}
}

// part returns the part of the target whose limits hold for the request.
func (e *entry) part() string {
	if e.keys.Classified {
		return ""
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	return e.visit.Part()
}

// complete adds to a client's report what only the history knows.
func (e *entry) complete(r lease.Report) lease.Report {
	r.Part = e.part()
	e.mu.Lock()
	defer e.mu.Unlock()
	if r.Outcome == lease.OK && r.Quota.Limit > 0 {
		r.Quota = cmp.Or(e.quota, r.Quota)
	}
	return r
}

func (e *entry) hasBegun() bool {
	e.mu.Lock()
	defer e.mu.Unlock()
	return len(e.attempts) > 0
}
