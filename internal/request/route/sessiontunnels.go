package route

import (
	"github.com/proxyfleet/fleet/internal/request/blame"
	"github.com/proxyfleet/fleet/internal/request/keeper"
)

// addTunnel registers a tunnel for being closed. It stops the tunnel if a ban came while that was opening.
func (s *Session) addTunnel(t *Tunnel) {
	s.update(func() {
		s.tunnels[t] = struct{}{}
		if t.route.last().lease == s.refused {
			t.stop()
		}
	})
}

func (s *Session) removeTunnel(t *Tunnel) {
	s.update(func() {
		delete(s.tunnels, t)
		if a := t.route.last(); a.lease == s.current && a.Evidence == blame.Served {
			s.unjudged = t.route.request.Target
		}
	})
}

// takeUnjudged reports, once, whether a tunnel to a target has ended on a lease, and the client has not reported on it since.
func (s *Session) takeUnjudged(l *keeper.Lease, target string) (found bool) {
	s.update(func() {
		if found = l == s.current && target == s.unjudged; found {
			s.unjudged = ""
		}
	})
	return found
}

// stopTunnels is called with s.mu held.
func (s *Session) stopTunnels() {
	for t := range s.tunnels {
		t.stop()
	}
}

// lastProxy returns "" for a nil session.
func (s *Session) lastProxy() string {
	if s == nil {
		return ""
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.proxy
}
