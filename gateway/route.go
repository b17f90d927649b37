package gateway

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/proxyfleet/fleet/lease"
)

// maxAttempts is how many proxies a tunnel or request may try.
const maxAttempts = 4

var errNoOther = errors.New("there is no other proxy to try")

// route finds the proxies for the attempts of one tunnel or plain request. It is used by one goroutine.
type route struct {
	g        *Gateway
	selector map[string]string
	target   string
	session  *session      // or nil
	waitLeft time.Duration // for free proxies, over all attempts
	attempts []*hold
	avoided  []string // proxies that further attempts do not use
	failed   []string // those of them that were reported as failed
}

// newRoute returns a route, which the caller must close.
func (g *Gateway) newRoute(u user, to address) (_ *route, err error) {
	r := &route{g: g, selector: u.selector, target: u.target, waitLeft: u.wait}
	if r.target == "" {
		r.target = to.domain()
	}
	if u.session != "" {
		r.session, err = g.sessions.enter(u)
	}
	return r, err
}

func (r *route) close() {
	if r.session != nil {
		r.g.sessions.leave(r.session)
	}
}

// next returns the lease for another attempt, which the caller must release.
func (r *route) next(ctx context.Context) (h *hold, err error) {
	if r.session == nil {
		return r.nextOwn(ctx)
	}
	if h, err = r.session.share(ctx, r); err != nil {
		return nil, err
	}
	switch {
	case slices.Contains(r.failed, h.proxy): // another connection has leased it again
		r.session.apply(h, lease.Report{Outcome: lease.Failed})
		h.release()
		return r.next(ctx)
	case slices.Contains(r.avoided, h.proxy):
		h.release()
		return nil, errNoOther
	}
	r.count(h)
	return h, nil
}

// nextOwn is next for a lease that no session shares.
func (r *route) nextOwn(ctx context.Context) (*hold, error) {
	h, err := r.leaseUntried(ctx, lease.Request{Target: r.target})
	if err == nil {
		r.count(h)
	}
	return h, err
}

func (r *route) count(h *hold) {
	r.attempts = append(r.attempts, h)
	if !h.lease.Proxy.Rotating {
		r.avoided = append(r.avoided, h.proxy)
	}
}

// permit lets further attempts use a proxy again, which has not failed.
func (r *route) permit(h *hold) {
	r.avoided = slices.DeleteFunc(r.avoided, func(proxy string) bool { return proxy == h.proxy })
}

func (r *route) last() *hold { return r.attempts[len(r.attempts)-1] }

// report sends the outcome of an attempt to the store. The hold logs a failure.
func (r *route) report(h *hold, report lease.Report) {
	report.Target = r.target // the lease of a session may be for another one
	_ = h.report(report)
	if r.session != nil {
		r.session.apply(h, report)
	}
	if report.Outcome == lease.Failed && slices.Contains(r.avoided, h.proxy) {
		r.failed = append(r.failed, h.proxy)
	}
	if report.RetryAfter > 0 { // the store holds the proxy back for that long
		r.permit(h)
	}
}

// fail records in the session why the route has failed.
func (r *route) fail(err error) {
	if r.session != nil {
		r.session.setFailure(r.target + ": " + refusalOf(err).Error())
	}
}
