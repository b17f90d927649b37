package leasehttp

import (
	"cmp"
	"errors"
	"io"
	"net"
	"net/http"
	"slices"
	"time"

	"github.com/proxyfleet/fleet/lease"
)

// round holds the attempts of one request.
type round struct {
	t        *Transport
	request  *http.Request
	target   string
	session  string
	waitLeft time.Duration // how much longer it may wait for proxies
	tried    []string      // the proxies that further attempts avoid
	attempts int

	redirector *held // the lease whose response redirected the client here, or nil
	suspicions []suspicion
}

// run sends the request until a result is final.
func (n *round) run() (*http.Response, error) {
	leased, err := n.another()
	if err != nil {
		closeBody(n.request)
		return nil, n.unleased(err)
	}
	body := n.request.Body
	var a *attempt
	defer func() { n.conclude(a) }()
	for {
		a = newAttempt(n, leased)
		resp, err := a.run(body)
		v := a.verdict
		if !v.Retry || n.attempts > n.t.cfg.Retries || !n.repeatable(a) {
			return resp, err
		}
		if !slices.Contains(n.tried, nameOf(a.proxy)) {
			a.held.end(lease.Report{}) // an unread body must not keep the next attempt from this proxy
		}
		if body, leased, err = n.next(err); err != nil {
			return n.lastResult(resp, err)
		}
		n.t.cfg.Logger.Debug("A request is sent again", "target", n.target, "proxy", nameOf(a.proxy), "outcome", v.Outcome, "next", nameOf(leased.Proxy))
		if resp != nil {
			_ = resp.Body.Close()
		}
	}
}

// count records an attempt. Further attempts avoid its proxy, unless that rotates or the store holds it back for as long as the
// target has asked.
func (n *round) count(a *attempt, report lease.Report) {
	n.attempts++
	switch {
	case a.proxy.Rotating:
		if o := a.verdict.Outcome; o == lease.Banned && report.Outcome == "" {
			n.session = "" // the report is postponed, so the store would keep the session on the refused address
		}
	case report.RetryAfter == 0:
		n.tried = append(n.tried, nameOf(a.proxy))
	}
}

// next returns the body and the lease for another attempt. On failure it prefers the error of the previous attempt.
func (n *round) next(before error) (io.ReadCloser, lease.Lease, error) {
	body, err := n.bodyAgain()
	if err != nil {
		return nil, lease.Lease{}, errors.Join(before, err)
	}
	leased, err := n.another()
	if err == nil {
		return body, leased, nil
	}
	if body != nil {
		_ = body.Close()
	}
	n.t.cfg.Logger.Debug("A request is not sent again", "target", n.target, "tried", n.attempts, "error", err)
	if before == nil {
		before = err
	}
	return nil, lease.Lease{}, before
}

// lastResult returns the last result when no further attempt is possible, unless the caller has gone.
func (n *round) lastResult(resp *http.Response, err error) (*http.Response, error) {
	if resp == nil {
		return nil, err
	}
	if gone := n.request.Context().Err(); gone != nil {
		_ = resp.Body.Close()
		return nil, n.unleased(gone)
	}
	return resp, nil
}

// repeatable reports whether the request may be sent once more after an attempt.
func (n *round) repeatable(a *attempt) bool {
	r := n.request
	rewinds := r.Body == nil || r.Body == http.NoBody || r.GetBody != nil
	return rewinds && r.Context().Err() == nil && (!a.sent() || idempotent(r))
}

func idempotent(r *http.Request) bool {
	switch r.Method {
	case "", http.MethodGet, http.MethodHead, http.MethodOptions, http.MethodTrace, http.MethodPut, http.MethodDelete:
		return true
	}
	return r.Header.Get("Idempotency-Key") != "" || r.Header.Get("X-Idempotency-Key") != ""
}

func (n *round) bodyAgain() (io.ReadCloser, error) {
	if n.request.Body == nil || n.request.Body == http.NoBody {
		return n.request.Body, nil
	}
	return n.request.GetBody()
}

// unleased is the error of a request for which there is no lease.
func (n *round) unleased(err error) *Error {
	by := Fleet
	if n.request.Context().Err() != nil {
		by = Client
	}
	return &Error{By: by, Doing: "leasing a proxy", Target: n.target, Attempts: n.attempts, Err: err}
}

// another leases a proxy that the request has not tried. If the store offers a tried one, it asks for two leases, then three,
// and releases those that it does not need.
func (n *round) another() (lease.Lease, error) {
	for count := 1; ; count++ {
		leases, err := n.acquire(count)
		if err != nil {
			return lease.Lease{}, err
		}
		chosen := slices.IndexFunc(leases, func(l lease.Lease) bool { return !slices.Contains(n.tried, nameOf(l.Proxy)) })
		if len(leases) == 1 && count > 1 {
			chosen = 0 // see acquire
		}
		for i, l := range leases {
			if i != chosen {
				n.t.hold(n.request, l).end(lease.Report{}) // it was not used
			}
		}
		if chosen >= 0 {
			return leases[chosen], nil
		}
		if count > len(n.tried) {
			return lease.Lease{}, errors.New("the store grants the same proxy twice")
		}
	}
}

const (
	// maxWait bounds the wait in one call of the store. Servers limit it too, and gateways close silent connections.
	maxWait = 30 * time.Second
	// defaultPause is the time between two calls when the store names none.
	defaultPause = time.Second
)

// acquire acquires count leases within the remaining wait. The first call for several does not wait, because its answer shows
// whether waiting can help.
func (n *round) acquire(count int) ([]lease.Lease, error) {
	ctx := n.request.Context()
	wait := min(n.waitLeft, maxWait)
	if count > 1 {
		wait = 0
	}
	for {
		began := time.Now()
		grant, err := n.t.cfg.Store.Acquire(ctx, lease.Request{
			Selector: n.t.cfg.Selector, Target: n.target, TTL: n.t.cfg.TTL, Wait: wait, Session: n.session, Count: count,
		})
		if err == nil {
			return grant.Leases, nil
		}
		waited := time.Since(began)
		n.waitLeft -= waited
		pause, again := pauseOf(err, count, waited >= wait)
		if none, ok := errors.AsType[*lease.NoMatch](err); ok && none.Paced > 0 {
			count = 1 // under a rule proxies come free one at a time, so the next one must do
		}
		if !again || pause >= n.waitLeft || ctx.Err() != nil {
			return nil, err
		}
		n.waitLeft -= pause
		select {
		case <-ctx.Done():
			return nil, ctx.Err()
		case <-time.After(pause):
		}
		wait = min(n.waitLeft, maxWait)
	}
}

// pauseOf reports whether to call the store again after an error, and when. No pause follows a call that has waited.
func pauseOf(err error, count int, waited bool) (pause time.Duration, again bool) {
	if none, ok := errors.AsType[*lease.NoMatch](err); ok {
		switch {
		case count > 1 && none.AtCapacity+none.Eligible < count:
			return 0, false // waiting cannot help: too few proxies match
		case waited:
			return 0, true
		}
		return cmp.Or(none.RetryAfter, defaultPause), true
	}
	_, unreachable := errors.AsType[net.Error](err)
	return defaultPause, unreachable || errors.Is(err, lease.ErrNotReady)
}
