package route

import (
	"cmp"
	"container/list"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"
)

const (
	// sessionIdle is how long a session keeps its lease after its last connection has closed.
	sessionIdle = time.Minute
	// maxSessions bounds the memory that clients can occupy by inventing names. Beyond it, the longest idle session makes room.
	maxSessions = 1 << 16
	// parallelReleases bounds the calls of the store at shutdown.
	parallelReleases = 32
)

// sessionTable holds the sessions that are in use or were within sessionIdle.
type sessionTable struct {
	mu    sync.Mutex
	byKey map[string]*Session
	idle  list.List // those without routes, the longest idle first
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
	s, displaced := t.admit(rt, sessionKey(r))
	if displaced != nil {
		displaced.end()
	}
	if s == nil {
		return nil, fmt.Errorf("the gateway has reached its limit of %d sessions with connections", maxSessions)
	}
	return s, nil
}

// admit is enter without the call of the store. It returns nil if all places are in use, and any session that has made room.
func (t *sessionTable) admit(rt *Router, key string) (s, displaced *Session) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if s = t.byKey[key]; s == nil {
		if len(t.byKey) >= maxSessions {
			if t.idle.Len() == 0 {
				return nil, nil
			}
			displaced = t.idle.Front().Value.(*Session)
			t.drop(displaced)
		}
		s = &Session{rt: rt, key: key, turn: make(chan struct{}, 1), tunnels: map[*Tunnel]struct{}{}}
		t.byKey[key] = s
		rt.sessionsChanged(1)
	}
	t.endIdleness(s)
	s.routes.Add(1)
	return s, displaced
}

func (t *sessionTable) leave(s *Session) {
	s.update(func() { s.used = time.Now() })
	t.mu.Lock()
	defer t.mu.Unlock()
	if s.routes.Add(-1) == 0 {
		s.expiry, s.idle = time.AfterFunc(sessionIdle, func() { t.remove(s) }), t.idle.PushBack(s)
		s.rt.room.Notify()
		s.rt.idle.Ended(s)
	}
}

// remove ends a session, unless a connection has entered it meanwhile.
func (t *sessionTable) remove(s *Session) {
	t.mu.Lock()
	idle := s.idle != nil
	if idle {
		t.drop(s)
	}
	t.mu.Unlock()
	if idle {
		s.end()
	}
}

// drop takes an idle session out of the table, whose lock is held. The caller ends the session afterwards.
func (t *sessionTable) drop(s *Session) {
	t.endIdleness(s)
	delete(t.byKey, s.key)
	s.rt.sessionsChanged(-1)
}

// endIdleness is called with the lock held.
func (t *sessionTable) endIdleness(s *Session) {
	if s.idle != nil {
		s.expiry.Stop()
		t.idle.Remove(s.idle)
		s.expiry, s.idle = nil, nil
	}
}

// end releases the lease of a session that has left the table.
func (s *Session) end() { s.update(func() { s.current = nil }) }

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
