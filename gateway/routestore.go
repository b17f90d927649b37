package gateway

import (
	"context"
	"slices"
	"time"

	"github.com/proxyfleet/fleet/internal/forward"
	"github.com/proxyfleet/fleet/lease"
)

// routeStore presents a route to package leasehttp as the lease store of one request, so that requests and tunnels share the
// lease of a session. Leases are released in the order of their attempts.
type routeStore struct {
	*route
	released int // attempts whose lease is released
	ended    int // calls of Release
}

// Acquire first releases the lease of the previous attempt. leasehttp keeps that response as a fallback, and retries that held
// their leases meanwhile could wait for each other.
func (s *routeStore) Acquire(ctx context.Context, _ lease.Request) (lease.Grant, error) {
	s.releaseFirst(len(s.attempts))
	h, err := s.next(ctx)
	if err != nil {
		return lease.Grant{}, err
	}
	return lease.Grant{Leases: []lease.Lease{h.lease}}, nil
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
