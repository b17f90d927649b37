package route

import (
	"context"
	"net/http"
	"slices"

	"github.com/proxyfleet/fleet/internal/request/blame"
	"github.com/proxyfleet/fleet/internal/request/history"
	"github.com/proxyfleet/fleet/lease"
	"github.com/proxyfleet/fleet/traffic"
)

// compares reports whether the refusals of the request are compared with those of others. A tunnel shows none, and a classifier
// decides by itself.
func (r *Route) compares() bool { return r.visit != nil && !r.canary && r.rt.cfg.Classify == nil }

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
	r.countRefusal(a)
	switch {
	case r.visit != nil && a != r.last() && r.last().Evidence.Succeeded():
		brief, cancel := besidePage(ctx)
		defer cancel()
		r.compare(brief, a, r.answer(a))
	case r.visit != nil:
		r.compare(ctx, a, r.answer(a))
	case a.Evidence.Ambiguous():
		a.Past = r.page.Recall(a.Proxy)
	}
}

// compare applies the verdict on an answer.
func (r *Route) compare(ctx context.Context, a *attempt, answer blame.Answer) {
	verdict := r.visit.Weigh(ctx, history.Answer{Answer: answer, Quota: a.quota})
	a.Past = verdict.Past
	a.Compared = verdict.Compared
	if verdict.Check != "" {
		canary := r.sendCanary(ctx, a, verdict.Check)
		verdict = r.visit.Weigh(ctx, history.Answer{Answer: answer, Canary: &canary})
	}
	a.held = verdict.Held
	for _, reported := range verdict.Reported {
		r.noteReported(reported.Lease, reported.Report)
	}
	if a.Compared && a.fault == "" && r.session != nil { // so that its next lease heeds the rest that other requests may cause
		r.session.giveUp(a.lease)
	}
}

// noteReported applies a refusal of this request that the history has reported.
func (r *Route) noteReported(id string, report lease.Report) {
	for _, a := range slices.Backward(r.attempts) {
		if a.lease.ID == id && !a.Evidence.Succeeded() {
			a.fault = faultOf(report)
			a.excused = report.Quota.Reset > 0
			r.rt.applyReport(a.lease, r.session, report)
			return
		}
	}
}

func (r *Route) answer(a *attempt) blame.Answer {
	return blame.Answer{
		Attempt: a.Attempt, Lease: a.lease.ID, Pacing: a.lease.Pacing, Took: a.took, RetryAfter: a.retryAfter,
		Hard: a.status != http.StatusServiceUnavailable, Spent: a.spent, Reset: a.reset, Resource: a.resource, Body: r.body, Final: r.retries == 0 || !a.mayResend(r.asked),
		Fallback: a.lease.Fallback, HasFallback: a.lease.HasFallback, NoCanary: a.repeat == lease.RepeatNone,
	}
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
	report := lease.Report{Outcome: outcome, Target: r.request.Target, RetryAfter: a.retryAfter}
	switch outcome {
	case lease.OK:
		// A broken proxy may send errors itself, so they must not spare its probes. Nor must a block page make others look slow.
		if report.Quota = a.quota; a.status < http.StatusBadRequest && a.Evidence != blame.Redirected && !a.suspected {
			report.Took = a.took
		}
	case lease.RateLimited:
		report.Detected = true
	case lease.Banned:
		report.Detected = (r.rt.cfg.Classify == nil && a.Evidence != blame.Banned) || a.Evidence == blame.Challenged
	case lease.Failed:
		report.Detected = a.Rotating // the fault is not that of one exit
	case lease.Unreachable:
	}
	r.sendReport(a, report)
}

func (r *Route) sendReport(a *attempt, report lease.Report) {
	if r.visit != nil {
		report = r.visit.Complete(report)
	}
	_ = a.lease.ReportAs(r.visit.Background, report)           // the keeper logs an error
	if r.request.Session != "" && report.Outcome != lease.OK { // or the session could get the same proxy again
		r.visit.Settle()
	}
	r.rt.applyReport(a.lease, r.session, report)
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

// conclude records the evidence of a tunnel for later ones.
func (r *Route) conclude() { r.page.Record(r.evidence()) }

func (r *Route) evidence() []blame.Attempt {
	all := make([]blame.Attempt, len(r.attempts))
	for i, a := range r.attempts {
		all[i] = a.Attempt
	}
	return all
}
