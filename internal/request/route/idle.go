package route

import (
	"time"

	"github.com/proxyfleet/fleet/internal/request/keeper"
	"github.com/proxyfleet/fleet/internal/request/room"
)

const (
	// minIdle is how long a tunnel must have been idle before a waiting request may take its place.
	minIdle = 10 * time.Second
	// maxFarewell is the size of the alerts with which both sides close a TLS connection.
	maxFarewell = 64
	// idleMemory is how long a router remembers the pauses in a target's tunnels.
	idleMemory = time.Minute
)

// Idleness implements [room.Holder].
func (s *Session) Idleness() (l *keeper.Lease, idle time.Duration, connected bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if idle, ok := s.idleFor(); ok {
		return s.current, idle, len(s.tunnels) > 0
	}
	return nil, 0, true
}

// Yield implements [room.Holder].
func (s *Session) Yield() {
	s.update(func() {
		if _, ok := s.idleFor(); ok {
			s.current = nil
			s.stopTunnels()
		}
	})
}

// idleFor reports whether all routes of the session are idle tunnels, and for how long. It is called with s.mu held.
func (s *Session) idleFor() (time.Duration, bool) {
	idle := time.Since(s.used)
	for t := range s.tunnels {
		d := t.relay.Idle()
		if d < minIdle {
			return 0, false
		}
		idle = min(idle, d)
	}
	return idle, int(s.routes.Load()) == len(s.tunnels)
}

// Idleness implements [room.Holder].
func (t *Tunnel) Idleness() (l *keeper.Lease, idle time.Duration, connected bool) {
	if idle = t.relay.Idle(); idle < minIdle || t.stopped.Load() {
		return nil, 0, true
	}
	return t.route.last().lease, idle, true
}

// Yield implements [room.Holder].
func (t *Tunnel) Yield() {
	if l, _, _ := t.Idleness(); l != nil {
		t.stop()
	}
}

// IsIdle implements [room.Idler].
func (s *Session) IsIdle() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	idle := int(s.routes.Load()) == len(s.tunnels)
	for t := range s.tunnels {
		idle = t.IsIdle() && idle // each has to see its own pauses
	}
	return idle
}

// IsIdle reports whether the tunnel has been silent for longer than the pauses after which tunnels to its target go on. Encryption
// hides whether a slow answer is still due, and a connection that is used every few seconds needs its place.
func (t *Tunnel) IsIdle() bool {
	return t.notePause() >= max(room.Interval, t.route.rt.pauses.Get(t.route.request.Target))
}

// notePause returns for how long the tunnel has been silent, and remembers a pause that a message has ended since the last call.
func (t *Tunnel) notePause() time.Duration {
	sent, received := t.relay.Bytes()
	silent, moved := t.relay.Idle(), sent+received
	before, resumed := time.Duration(t.silent.Swap(int64(silent))), moved-t.moved.Swap(moved) > maxFarewell
	if resumed && room.Interval <= before && before < minIdle {
		longest := before + room.Interval
		t.route.rt.pauses.Set(t.route.request.Target, longest, idleMemory, func(known time.Duration) bool { return known <= longest })
	}
	return silent
}
