package gateway

import (
	"cmp"
	"context"
	"errors"
	"net"
	"sync"
	"time"

	"github.com/proxyfleet/fleet/lease"
)

// maxUnanswered is how many plain requests in a row may fail to reach their site before a session releases its lease.
const maxUnanswered = 3

// session shares one lease among the connections that name it.
type session struct {
	name, key string
	turn      chan struct{} // full while a connection acquires the lease

	users int         // guarded by the table
	idle  *time.Timer // likewise; runs while there are no users

	mu      sync.Mutex
	current *hold             // or nil; the session is one of its users
	target  string            // of the last ban, which the next lease must respect
	unbound bool              // the store would keep the name on a proxy that has failed
	tunnels map[net.Conn]bool // both ends of each
	failure string

	unanswered int // plain requests in a row on the current lease
}

// share returns the lease of the session with a further user. If there is none, the route acquires it.
func (s *session) share(ctx context.Context, r *route) (*hold, error) {
	if err := s.takeTurn(ctx, r); err != nil {
		return nil, err
	}
	defer func() { <-s.turn }()
	h, request := s.shareCurrent()
	if h != nil {
		return h, nil
	}
	request.Target = cmp.Or(request.Target, r.target)
	h, err := r.leaseUntried(ctx, request)
	if err != nil {
		return nil, err
	}
	h.share()
	s.replace(h)
	return h, nil
}

// takeTurn waits for the connection that is acquiring. Even a route without a wait allows it one call of the store.
func (s *session) takeTurn(ctx context.Context, r *route) error {
	end := time.Now().Add(r.waitLeft)
	select {
	case s.turn <- struct{}{}:
		r.waitLeft = max(0, time.Until(end))
		return nil
	case <-time.After(r.waitLeft + callTimeout):
		return errors.New("no proxy is free: another connection of the session is waiting for one")
	case <-ctx.Done():
		return ctx.Err()
	}
}

// shareCurrent returns the open lease with a further user, or else the request for a new one.
func (s *session) shareCurrent() (*hold, lease.Request) {
	s.mu.Lock()
	defer s.mu.Unlock()
	switch {
	case s.current != nil && s.current.share():
		return s.current, lease.Request{}
	case s.unbound:
		return nil, lease.Request{Target: s.target}
	}
	return nil, lease.Request{Target: s.target, Session: s.name}
}

// replace gives the session another lease, or none.
func (s *session) replace(h *hold) {
	s.mu.Lock()
	previous := s.current
	s.current, s.unanswered = h, 0
	s.mu.Unlock()
	if previous != nil {
		previous.release()
	}
}

// apply takes the session off a lease after a bad outcome. A ban also closes the tunnels, which a browser would keep using.
func (s *session) apply(h *hold, r lease.Report) {
	s.mu.Lock()
	if r.Outcome == lease.OK || s.current != h {
		s.mu.Unlock()
		return
	}
	s.current, s.unbound = nil, r.Outcome == lease.Failed
	var banned map[net.Conn]bool
	if r.Outcome != lease.Failed {
		h.banned.Store(true)
		s.target = r.Target
		banned, s.tunnels = s.tunnels, nil
	}
	s.mu.Unlock()
	for conn := range banned {
		_ = conn.Close()
	}
	h.release()
}

// countRequest records whether a plain request has reached its site. A failure may be that of the site, so a series of them only
// ends the lease. The store then grants the same proxy again, unless it knows that the proxy is dead.
func (s *session) countRequest(h *hold, answered bool) {
	s.mu.Lock()
	if s.current != h {
		s.mu.Unlock()
		return
	}
	if s.unanswered++; answered {
		s.unanswered = 0
	}
	ends := s.unanswered >= maxUnanswered && len(s.tunnels) == 0
	if ends {
		s.current = nil
	}
	s.mu.Unlock()
	if ends {
		h.release()
	}
}

// failing reports whether one more unanswered request completes a series.
func (s *session) failing() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.unanswered >= maxUnanswered-1
}

// adopt makes the session a user of a lease, unless it has one.
func (s *session) adopt(h *hold) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.current == nil && h.share() {
		s.current, s.unanswered = h, 0
	}
}

// addTunnel registers a tunnel for being closed at a ban. It reports false if the ban came while the tunnel was opening.
func (s *session) addTunnel(near, far net.Conn, h *hold) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.tunnels == nil {
		s.tunnels = map[net.Conn]bool{}
	}
	s.tunnels[near], s.tunnels[far] = true, true
	return !h.banned.Load()
}

func (s *session) removeTunnel(near, far net.Conn) {
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.tunnels, near)
	delete(s.tunnels, far)
}

func (s *session) setFailure(text string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.failure = text
}

// state returns the lease, or nil, and why the last tunnel or request has failed.
func (s *session) state() (*hold, string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.current, s.failure
}
