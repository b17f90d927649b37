package route

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"
)

const (
	// sessionIdle is how long a session keeps its lease after its last connection has closed.
	sessionIdle = time.Minute
	// maxSessions bounds the memory that clients can occupy by inventing names.
	maxSessions = 1 << 16
	// parallelReleases bounds the calls of the store at shutdown.
	parallelReleases = 32
)

// sessionTable holds the sessions that are in use or were within sessionIdle.
type sessionTable struct {
	mu    sync.Mutex
	byKey map[string]*Session
}

// sessionKey identifies a session by name and selector, so that a client never gets a proxy that it has not selected.
func sessionKey(r Request) string { return fmt.Sprintf("%q%q", r.Session, r.Selector) }

// Session returns the session that a request names, or an empty one.
func (rt *Router) Session(r Request) *Session {
	t, key := &rt.sessions, sessionKey(r)
	t.mu.Lock()
	defer t.mu.Unlock()
	return cmp.Or(t.byKey[key], new(Session))
}

// enter returns the session of a request, and keeps it until leave is called.
func (t *sessionTable) enter(rt *Router, r Request) (*Session, error) {
	key := sessionKey(r)
	t.mu.Lock()
	defer t.mu.Unlock()
	s := t.byKey[key]
	switch {
	case s == nil && len(t.byKey) >= maxSessions:
		return nil, fmt.Errorf("the gateway has reached its limit of %d sessions", maxSessions)
	case s == nil:
		s = &Session{rt: rt, key: key, turn: make(chan struct{}, 1), tunnels: map[*Tunnel]struct{}{}}
		t.byKey[key] = s
		rt.sessionsChanged(1)
	case s.expiry != nil:
		s.expiry.Stop()
	}
	s.routes.Add(1)
	return s, nil
}

func (t *sessionTable) leave(s *Session) {
	s.update(func() { s.used = time.Now() })
	t.mu.Lock()
	defer t.mu.Unlock()
	if s.routes.Add(-1) == 0 {
		s.expiry = time.AfterFunc(sessionIdle, func() { t.remove(s) })
		s.rt.room.Notify()
		s.rt.idle.Ended(s)
	}
}

// remove ends a session, unless a connection has entered it meanwhile.
func (t *sessionTable) remove(s *Session) {
	t.mu.Lock()
	unused := s.routes.Load() == 0 && t.byKey[s.key] == s
	if unused {
		s.expiry.Stop()
		delete(t.byKey, s.key)
		s.rt.sessionsChanged(-1)
	}
	t.mu.Unlock()
	if unused {
		s.update(func() { s.current = nil })
	}
}

// close ends all sessions, after their connections have closed.
func (t *sessionTable) close() {
	t.mu.Lock()
	all := slices.Collect(maps.Values(t.byKey))
	t.mu.Unlock()
	var removing sync.WaitGroup
	for part := range slices.Chunk(all, len(all)/parallelReleases+1) {
		removing.Go(func() {
			for _, s := range part {
				t.remove(s)
			}
		})
	}
	removing.Wait()
}
