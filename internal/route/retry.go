package route

import (
	"sync"

	"github.com/proxyfleet/fleet/internal/blame"
	"github.com/proxyfleet/fleet/lease"
)

// maxUnanswered is how many requests in a row may fail to reach their site before a session doubts its proxy.
const maxUnanswered = 3

// planRetry reports whether another attempt follows one that has been judged, and excludes its proxy if that must not be used.
func (r *Route) planRetry(a *attempt) bool {
	switch {
	case !r.mayRetry(a):
		return false
	case a.Rotating, a.fault != "" && a.fault != lease.Failed:
		return true // the store changes the address, or keeps the proxy back until its cooldown ends
	case a.fault == "" && r.request.Session != "" && r.insistsOn(a):
		return r.rt.cfg.Classify != nil && a.Evidence != blame.Refused // the caller has asked for it
	}
	r.excluded = append(r.excluded, a.Proxy)
	return true
}

// insistsOn reports whether a request of a session must not go through another proxy, although its own has failed without proof
// of a fault. The site would see the cookies of the session from two addresses.
func (r *Route) insistsOn(a *attempt) bool {
	if a.Evidence != blame.Refused {
		return a.Evidence != blame.None
	}
	return a.unclear && r.rt.unanswered.get(r.request, a.Proxy) < maxUnanswered-1
}

// streaks counts, for each session, the requests in a row that got no answer through its proxy. It has no entry for a session
// that works. The zero value is ready, and safe for concurrent use.
type streaks struct {
	mu        sync.Mutex
	bySession map[string]streak
}

type streak struct {
	proxy  string
	length int
}

func (t *streaks) get(r Request, proxy string) int {
	t.mu.Lock()
	defer t.mu.Unlock()
	if s := t.bySession[sessionKey(r)]; s.proxy == proxy {
		return s.length
	}
	return 0
}

// add counts a request, and reports whether the streak is complete. The next request then begins another.
func (t *streaks) add(r Request, proxy string) (complete bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.bySession == nil || len(t.bySession) >= maxSessions {
		t.bySession = map[string]streak{}
	}
	key := sessionKey(r)
	s := t.bySession[key]
	if s.proxy != proxy || s.length == maxUnanswered {
		s = streak{proxy: proxy}
	}
	s.length++
	t.bySession[key] = s
	return s.length == maxUnanswered
}

func (t *streaks) end(r Request) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if len(t.bySession) > 0 {
		delete(t.bySession, sessionKey(r))
	}
}
