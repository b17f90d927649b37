package route

import (
	"net/http"

	"github.com/proxyfleet/fleet/internal/request/classify"
	"github.com/proxyfleet/fleet/internal/request/history"
	"github.com/proxyfleet/fleet/internal/request/meter"
	"github.com/proxyfleet/fleet/internal/request/upstream"
	"github.com/proxyfleet/fleet/lease"
	"github.com/proxyfleet/fleet/traffic"
)

// reporter tells the store the outcomes of one request's attempts. It says only what has happened, and the store decides what follows,
// such as a cooldown or a pace.
type reporter struct {
	request    *Request
	visit      history.Visit
	leaser     leaser
	faults     *faults
	classified bool // the caller has its own classifier
}

// report sends an outcome. It names the target, because the lease of a session may be for another one.
func (r *reporter) report(a *attempt, outcome lease.Outcome) {
	r.send(a, r.reportOf(a, outcome))
}

func (r *reporter) reportOf(a *attempt, outcome lease.Outcome) lease.Report {
	result := &a.result
	report := lease.Report{Outcome: outcome, Target: r.request.Target, RetryAfter: result.RetryAfter}
	switch outcome {
	case lease.OK:
		report.Quota = result.Quota
		// A broken proxy may send errors itself, so they must not spare its probes. Nor must a block page make others look slow.
		if result.Status < http.StatusBadRequest && result.Kind != classify.Redirected && !a.suspected {
			report.Took = result.Took
		}
	case lease.RateLimited:
		report.Detected = true
	case lease.Banned:
		report.Detected = (!r.classified && result.Kind != classify.Banned) || result.Kind == classify.Challenged
	case lease.Failed:
		report.Detected = a.rotating // the fault is not that of one exit
	case lease.Unreachable:
	}
	return report
}

func (r *reporter) send(a *attempt, report lease.Report) {
	report = r.visit.Complete(report)
	_ = a.lease.ReportAs(r.visit.Background, report) // the keeper logs an error

	if r.request.Session != "" && report.Outcome != lease.OK { // or the session could get the same proxy again
		r.visit.Settle()
	}
	r.apply(a, report)
}

// apply draws the consequences of a report for this process.
func (r *reporter) apply(a *attempt, report lease.Report) {
	report.Outcome = faultOf(report)
	if report.Outcome != lease.OK {
		r.faults.dropConnections(a.lease.Proxy, report.Outcome)
		r.leaser.faulted(a.lease, report)
	}
}

// provesPace reports whether the site has served a response as it serves an address that is within its limit. A redirect may lead to a
// block page. It does not count where that is taken at its word, because a success would end the series of bans.
func (r *reporter) provesPace(a *attempt) bool {
	compared := r.visit.Compares() && !a.rotating && !a.lease.Pacing.Fixed
	served := a.result.Kind == classify.Served || (a.result.Kind == classify.Redirected && compared)
	return served && a.fault == "" && r.request.http != nil // the answer inside a tunnel may be a ban
}

// faultOf returns the outcome that the store takes a report for.
func faultOf(r lease.Report) lease.Outcome {
	if r.Outcome == lease.Unreachable && r.Detected {
		return lease.RateLimited
	}
	return r.Outcome
}

// faults applies refusals to what all routes of a router share. It is safe for concurrent use.
type faults struct {
	pool  *upstream.Pool
	meter *meter.Meter
}

// dropConnections lets the next request get another exit after a fault. After a rate limit, new connections would only make the next
// requests irregular.
func (f *faults) dropConnections(proxy lease.Endpoint, fault lease.Outcome) {
	if fault != lease.RateLimited {
		f.pool.DropLogin(proxy)
	}
}

// countRefusal counts an attempt that the site has refused, whatever the cause turns out to be.
func (f *faults) countRefusal(a *attempt) {
	key := a.flow.Key
	key.Country = ""
	switch {
	case a.result.Throttled():
		f.meter.Count(key, refusalCounts(lease.RateLimited))
	case a.result.Kind.Refuses(), a.result.Kind == classify.Banned:
		f.meter.Count(key, refusalCounts(lease.Banned))
	}
}

// refusalCounts returns the counts of a rate limit or a ban.
func refusalCounts(outcome lease.Outcome) traffic.Counts {
	if outcome == lease.RateLimited {
		return traffic.Counts{RateLimits: 1}
	}
	return traffic.Counts{Bans: 1}
}
