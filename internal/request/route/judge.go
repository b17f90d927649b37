package route

import (
	"context"
	"net/http"
	"slices"

	"github.com/proxyfleet/fleet/internal/request/blame"
	"github.com/proxyfleet/fleet/lease"
	"github.com/proxyfleet/fleet/traffic"
)

// compares reports whether the refusals of the request are compared with those of others. A tunnel shows none, and a classifier
// decides by itself.
func (r *Route) compares() bool { return r.visit != nil && !r.canary && r.rt.cfg.Classify == nil }

// part returns the part of the target whose limits hold for the request.
func (r *Route) part() string {
	if !r.compares() {
		return ""
	}
	return r.visit.Part()
}

// judge sends the reports that follow from the attempts so far.
func (r *Route) judge(ctx context.Context) {
	for _, a := range r.attempts {
		if !a.pending && a.weighed != a.Evidence {
			a.weighed = a.Evidence
			r.weigh(ctx, a)
		}
	}
	last := r.last()
	for i, a := range r.attempts { // a request reaches a fallback proxy only after more refusals than chance explains
		r.attempts[i].Compared = a.Compared && !(last.lease.Fallback && last.Evidence.Succeeded() && !a.lease.Fallback)
	}
	for i, fault := range blame.Judge(r.evidence()) {
		if a := r.attempts[i]; fault != "" && a.fault == "" && !a.pending {
			a.fault = fault
			r.report(a, fault)
		}
	}
	r.noteResort(last)
}

// weigh looks up the past of an attempt, and has it compared.
func (r *Route) weigh(ctx context.Context, a *attempt) {
	switch r.countRefusal(a); {
	case r.visit == nil && a.Evidence.Ambiguous():
		a.Past = r.page.Recall(a.Proxy)
	case a.Evidence.Ambiguous():
		a.Past = r.visit.Recall(a.Proxy)
	}
	if r.compares() {
		r.compare(ctx, a, r.answer(a))
	}
}

// compare applies the verdict on an answer.
func (r *Route) compare(ctx context.Context, a *attempt, answer blame.Answer) {
	verdict := r.visit.Weigh(answer)
	if verdict.Check != "" {
		compared := verdict.Compared
		verdict = r.visit.Checked(answer, r.sendCanary(ctx, a, verdict.Check))
		verdict.Compared = compared
	}
	a.Compared, a.held = verdict.Compared, verdict.Held
	for i, refusal := range verdict.Confirmed {
		again := slices.ContainsFunc(verdict.Confirmed[i+1:], func(later blame.Refusal) bool { return later.Proxy == refusal.Proxy })
		if !again || !refusal.Stranger || refusal.Evidence == blame.Limited { // a cooldown needs one report, and only a pace learns from more
			r.confirm(refusal)
		}
	}
	if a.Compared && a.fault == "" && r.session != nil { // so that its next lease heeds the rest that other requests may cause
		r.session.giveUp(a.lease)
	}
}

func (r *Route) answer(a *attempt) blame.Answer {
	return blame.Answer{
		Attempt: a.Attempt, Number: a.number, Lease: a.lease.ID, Pacing: a.lease.Pacing, Took: a.took, RetryAfter: a.retryAfter,
		Hard: a.status != http.StatusServiceUnavailable, Spent: a.spent, Reset: a.reset, Resource: a.resource, Body: r.body, Final: r.final,
		Fallback: a.lease.Fallback, HasFallback: a.lease.HasFallback,
	}
}

// confirm reports a refusal of this request, or of another one.
func (r *Route) confirm(refusal blame.Refusal) {
	report := reportOf(refusal, r.request.Target)
	for _, a := range slices.Backward(r.attempts) {
		if a.lease.ID == refusal.Lease && !a.Evidence.Succeeded() {
			a.fault = faultOf(report)
			a.excused = refusal.Reset > 0
			_ = r.rt.report(a.lease, r.session, report) // the keeper logs an error
			return
		}
	}
	r.rt.keeper.Report(lease.Lease{ID: refusal.Lease, Target: report.Target, Proxy: lease.Endpoint{Name: refusal.Proxy}}, report)
}

// reportOf returns the report of a confirmed refusal. A limit without a word of the site travels as Unreachable, which is too little
// for the cooldown of a fixed pace.
func reportOf(refusal blame.Refusal, target string) lease.Report {
	report := lease.Report{Outcome: lease.Unreachable, Target: target, Part: refusal.Part, RetryAfter: refusal.RetryAfter, Detected: true, Confirmed: true}
	switch e := refusal.Evidence; {
	case e == blame.Limited:
		report.Outcome = lease.RateLimited
		report.Quota = lease.Quota{Limit: refusal.Limit, Reset: refusal.Reset, Shared: refusal.Shared}
	case e.Refuses():
		report.Outcome = lease.Banned
	case e == blame.Unanswered && refusal.Stranger:
		report.Detected, report.Confirmed = false, false
	case e == blame.SiteError, refusal.Busy:
		report.Took = 1 // or it would count as silence, which opens a fallback
	}
	return report
}

// faultOf returns the outcome that the store takes a report for.
func faultOf(r lease.Report) lease.Outcome {
	if r.Outcome == lease.Unreachable && r.Detected {
		return lease.RateLimited
	}
	return r.Outcome
}

// report sends a success, or what Judge has found. It names the target, because the lease of a session may be for another one.
func (r *Route) report(a *attempt, outcome lease.Outcome) {
	report := lease.Report{Outcome: outcome, Target: r.request.Target, Part: r.part(), RetryAfter: a.retryAfter}
	switch outcome {
	case lease.OK:
		// A broken proxy may send errors itself, so they must not spare its probes. Nor must a block page make others look slow.
		if report.Quota = a.quota; a.status < http.StatusBadRequest && a.Evidence != blame.Redirected && !a.suspected {
			report.Took = a.took
		}
	case lease.RateLimited:
		report.Detected = true
	case lease.Banned:
		report.Detected = r.rt.cfg.Classify == nil || a.Evidence == blame.Challenged
	case lease.Failed:
		report.Detected = a.Rotating // the fault is not that of one exit
	case lease.Unreachable:
	}
	_ = r.rt.report(a.lease, r.session, report) // the keeper logs an error
}

// countRefusal counts an attempt that the site has refused, whatever the cause turns out to be.
func (r *Route) countRefusal(a *attempt) {
	switch key := (traffic.Key{Proxy: a.Proxy, Client: r.request.Client, Target: r.request.Target}); {
	case a.Evidence == blame.Limited, a.busy:
		r.rt.countRefusal(key, lease.RateLimited)
	case a.Evidence.Refuses(), a.Evidence == blame.Banned:
		r.rt.countRefusal(key, lease.Banned)
	}
}

// conclude records the evidence for later requests.
func (r *Route) conclude() { r.page.Record(r.evidence()) }

func (r *Route) evidence() []blame.Attempt {
	all := make([]blame.Attempt, len(r.attempts))
	for i, a := range r.attempts {
		all[i] = a.Attempt
	}
	return all
}
