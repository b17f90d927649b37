package leasehttp

import (
	"errors"
	"net"
	"net/http"
	"strconv"
	"strings"
	"time"

	"github.com/proxyfleet/fleet/lease"
)

// suspicion is a report that is true only if another proxy does better with the same request.
type suspicion struct {
	held   *held
	report lease.Report
}

// judge returns what to report of an attempt at once, and records what depends on later attempts.
func (n *round) judge(a *attempt, resp *http.Response, err error) lease.Report {
	report := lease.Report{Outcome: a.verdict.Outcome}
	switch report.Outcome {
	case lease.OK:
		if redirects(resp) {
			return lease.Report{} // it may lead to a block page, and must not end a series of bans
		}
	case lease.Banned, lease.RateLimited:
		if resp != nil {
			report.RetryAfter = retryAfter(resp.Header)
		}
		if report.Outcome == lease.Banned && n.redirector != nil {
			return n.suspect(a, report)
		}
	case lease.Failed:
		// A proxy is silent while it waits for a dead target. A classifier that blames the proxy for a response is believed.
		if notConnected(nil, err) || a.stage.Load() == asking && timedOut(err) {
			return n.suspect(a, report)
		}
	default:
		if notConnected(resp, err) {
			return n.suspect(a, lease.Report{Outcome: lease.Failed})
		}
	}
	return report
}

// suspect postpones a report, and returns the empty one to send in its place.
func (n *round) suspect(a *attempt, r lease.Report) lease.Report {
	n.suspicions = append(n.suspicions, suspicion{a.held, r})
	return lease.Report{}
}

// conclude sends the reports that depend on the verdict of the last attempt. A page that refuses every proxy after a redirect
// is a block page: the site that redirected has banned the proxy that it saw.
func (n *round) conclude(last *attempt) {
	for _, s := range n.suspicions {
		switch {
		case s.report.Outcome == lease.Failed && nameOf(s.held.lease.Proxy) == nameOf(last.proxy):
			// The same proxy was tried again, so there is nothing to compare it with.
		case last.verdict.Outcome == lease.OK:
			s.held.report(s.report)
		case s.report.Outcome == lease.Banned:
			n.redirector.report(s.report)
			return
		}
	}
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

// notConnected reports whether a proxy has answered that it cannot or may not connect to the target. The fault may be with
// either of them.
func notConnected(resp *http.Response, err error) bool {
	if resp != nil {
		return resp.StatusCode == http.StatusBadGateway
	}
	if r, ok := errors.AsType[*refusal](err); ok {
		return r.status == http.StatusForbidden || r.status >= http.StatusInternalServerError
	}
	// net/http has no error type for the reply of a SOCKS5 proxy.
	op, ok := errors.AsType[*net.OpError](err)
	return ok && op.Op == "socks connect" && strings.HasPrefix(op.Err.Error(), "unknown error")
}

// retryAfter returns the time in the Retry-After header, at least a second, or 0 if there is no valid one.
func retryAfter(h http.Header) time.Duration {
	value := h.Get("Retry-After")
	if seconds, err := strconv.ParseUint(value, 10, 31); err == nil || errors.Is(err, strconv.ErrRange) {
		return time.Duration(max(seconds, 1)) * time.Second
	}
	until, err := http.ParseTime(value)
	if err != nil {
		return 0
	}
	now, err := http.ParseTime(h.Get("Date")) // the target's clock may differ from ours
	if err != nil {
		now = time.Now()
	}
	return max(until.Sub(now), time.Second)
}
