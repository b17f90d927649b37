package leasehttp

import (
	"net/http"

	"github.com/proxyfleet/fleet/lease"
)

// result is what remains of an attempt. The context of its response's Request carries it.
type result struct {
	held    *held
	verdict Verdict
}

type resultKey struct{}

// resultOf returns the result of the attempt that got a response, or nil.
func resultOf(resp *http.Response) *result {
	if resp == nil || resp.Request == nil {
		return nil
	}
	r, _ := resp.Request.Context().Value(resultKey{}).(*result)
	return r
}

// Served returns the name of the proxy through which a response came, as namespace/name. It is empty for a response that did
// not come from a [Transport], or whose Request was removed.
func Served(resp *http.Response) string {
	if r := resultOf(resp); r != nil {
		return nameOf(r.held.lease.Proxy)
	}
	return ""
}

// VerdictOf returns what [Config.Classify] said of a response. When no other proxy does better, the caller gets the last
// response, which may be a block page with status 200: its Outcome is then [lease.Banned]. The verdict is zero for a
// response that did not come from a [Transport].
func VerdictOf(resp *http.Response) Verdict {
	if r := resultOf(resp); r != nil {
		return r.verdict
	}
	return Verdict{}
}

func redirects(resp *http.Response) bool {
	return resp != nil && resp.StatusCode/100 == 3 && resp.Header.Get("Location") != ""
}

// redirector returns the lease whose response redirected the client to a request for target, or nil. In a chain of redirects
// it is the last lease for another target, or else the last lease.
func redirector(r *http.Request, target string) *held {
	last := resultOf(r.Response)
	if last == nil {
		return nil
	}
	for resp := r.Response; resultOf(resp) != nil; resp = resp.Request.Response {
		if h := resultOf(resp).held; h.lease.Target != target {
			return h
		}
	}
	return last.held
}

// suspicion is a report that is true only if another proxy does better with the same request.
type suspicion struct {
	held   *held
	report lease.Report
}

// judge returns what to report of an attempt at once, and records what depends on later attempts.
func (n *round) judge(a *attempt, resp *http.Response) lease.Report {
	report := lease.Report{Outcome: a.verdict.Outcome}
	switch {
	case report.Outcome == lease.OK && redirects(resp):
		return lease.Report{} // it may lead to a block page, and must not end a series of bans
	case report.Outcome == lease.Banned && n.redirector != nil:
		n.suspicions = append(n.suspicions, suspicion{a.held, report})
		return lease.Report{}
	}
	return report
}

// conclude sends the reports that depend on the verdict of the last attempt. A page that refuses every proxy after a redirect
// is a block page: the site that redirected has banned the proxy that it saw.
func (n *round) conclude(last Verdict) {
	for _, s := range n.suspicions {
		switch {
		case last.Outcome == lease.OK:
			s.held.report(s.report)
		case s.report.Outcome == lease.Banned:
			n.redirector.report(s.report)
			return
		}
	}
}
