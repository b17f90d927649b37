package gateway

import (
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
	byKey map[string]*session
}

// sessionKey identifies a session by name and selector, so that a client never gets a proxy that it has not selected.
func sessionKey(u user) string { return fmt.Sprintf("%q%q", u.session, u.selector) }

// find returns the session of a user, or nil.
func (t *sessionTable) find(u user) *session {
	key := sessionKey(u)
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.byKey[key]
}

// enter returns the session of a user, and keeps it until leave is called.
func (t *sessionTable) enter(u user) (*session, error) {
	key := sessionKey(u)
	t.mu.Lock()
	defer t.mu.Unlock()
	s := t.byKey[key]
	switch {
	case s == nil && len(t.byKey) >= maxSessions:
		return nil, fmt.Errorf("the gateway has reached its limit of %d sessions", maxSessions)
	case s == nil:
		s = &session{name: u.session, key: key, turn: make(chan struct{}, 1)}
		t.byKey[key] = s
	case s.idle != nil:
		s.idle.Stop()
	}
	s.users++
	return s, nil
}

func (t *sessionTable) leave(s *session) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if s.users--; s.users == 0 {
		s.idle = time.AfterFunc(sessionIdle, func() { t.remove(s) })
	}
}

// remove ends a session, unless a connection has entered it meanwhile.
func (t *sessionTable) remove(s *session) {
	t.mu.Lock()
	unused := s.users == 0 && t.byKey[s.key] == s
	if unused {
		s.idle.Stop()
		delete(t.byKey, s.key)
	}
	t.mu.Unlock()
	if unused {
		s.replace(nil)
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
