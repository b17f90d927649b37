package gateway

import (
	"context"
	"errors"
	"net/http"
	"slices"
	"time"

	"github.com/proxyfleet/fleet/internal/forward"
	"github.com/proxyfleet/fleet/lease"
	"github.com/proxyfleet/fleet/lease/leasehttp"
)

// routeStore presents a route to package leasehttp as the lease store of one request, so that requests and tunnels share the
// lease of a session. Leases are released in the order of their attempts.
type routeStore struct {
	*route
	released int // attempts whose lease is released
	ended    int // calls of Release

	shared *hold // the session's lease in the latest attempt that used it, or nil
	trial  *hold // the lease that shared is being compared with, or nil; the store is one of its users
}

// Acquire first releases the lease of the previous attempt. leasehttp keeps that response as a fallback, and retries that held
// their leases meanwhile could wait for each other.
func (s *routeStore) Acquire(ctx context.Context, _ lease.Request) (lease.Grant, error) {
	s.releaseFirst(len(s.attempts))
	s.endTrial()
	h, err := s.next(ctx)
	switch {
	case s.session == nil:
	case err == nil:
		s.shared = h
	case errors.Is(err, errNoOther) && s.session.failing():
		if h, err = s.nextOwn(ctx); err == nil && h.share() {
			s.trial = h
		}
	}
	if err != nil {
		return lease.Grant{}, err
	}
	return lease.Grant{Leases: []lease.Lease{h.lease}}, nil
}

// conclude applies the response, or nil, to the session. The session moves to a proxy that has got the page in place of its own.
func (s *routeStore) conclude(resp *http.Response) {
	defer s.endTrial()
	switch {
	case s.shared == nil:
	case resp == nil:
		s.session.countRequest(s.shared, false)
	case s.trial != nil && leasehttp.Signs{}.Classify(resp, nil, nil).Outcome == lease.OK:
		if !slices.Contains(s.failed, s.shared.proxy) {
			s.report(s.shared, lease.Report{Outcome: lease.Failed})
		}
		s.session.adopt(s.trial)
	default:
		s.session.countRequest(s.shared, resp.StatusCode != http.StatusBadGateway && resp.StatusCode != http.StatusGatewayTimeout)
	}
}

func (s *routeStore) endTrial() {
	if s.trial != nil {
		s.trial.release()
		s.trial = nil
	}
}

// Renew has nothing to do, because a hold renews itself.
func (*routeStore) Renew(_ context.Context, id string, _ time.Duration) (lease.Lease, error) {
	return lease.Lease{ID: id, TTL: forward.IdleTimeout}, nil
}

func (s *routeStore) Release(context.Context, string) error {
	s.ended++
	s.releaseFirst(s.ended)
	return nil
}

func (s *routeStore) releaseFirst(n int) {
	for ; s.released < n; s.released++ {
		s.attempts[s.released].release()
	}
}

func (s *routeStore) Report(_ context.Context, id string, r lease.Report) error {
	i := slices.IndexFunc(s.attempts, func(h *hold) bool { return h.lease.ID == id })
	s.report(s.attempts[i], r)
	return nil
}
