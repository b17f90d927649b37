package lease

import (
	"context"
	"sync"
	"time"
)

const (
	// activeInterval is the least time between two calls of Config.Active for a level, and of Config.Served for a proxy.
	activeInterval = 10 * time.Second
	// After idleTime without a request, the first ones wait for at most staleWait until no proxy is stale.
	idleTime, staleWait = 30 * time.Second, 2 * time.Second
)

// activity tells the owner of the store that there are requests, so that it can spare its probes while there are none. Its lock is
// taken after that of the store, or alone.
type activity struct {
	tell func(fallback bool) // or nil

	mu           sync.Mutex
	told         time.Time
	toldFallback time.Time
	stale        int           // healthy ordinary proxies
	verified     chan struct{} // closed when stale falls to 0
	waitEnd      time.Time
}

// rouse records a request, and holds it back while the owner probes the stale proxies after an idle time.
func (a *activity) rouse(ctx context.Context) {
	verified, wait := a.note(false)
	if wait <= 0 {
		return
	}
	timeout := time.NewTimer(wait)
	defer timeout.Stop()
	select {
	case <-verified:
	case <-timeout.C:
	case <-ctx.Done():
	}
}

// noteLease records the use of a fallback proxy, if a lease is on one.
func (a *activity) noteLease(l *Lease) {
	if l.Fallback {
		a.note(true)
	}
}

// note records a use of a level, and returns what a request should wait for, and for how long.
func (a *activity) note(fallback bool) (verified <-chan struct{}, wait time.Duration) {
	if a.tell == nil {
		return nil, 0
	}
	now, told := time.Now(), &a.told
	if fallback {
		told = &a.toldFallback
	}
	a.mu.Lock()
	since := now.Sub(*told)
	if since >= activeInterval {
		*told = now
		defer a.tell(fallback)
	}
	defer a.mu.Unlock()
	if a.stale == 0 || fallback {
		return nil, 0
	}
	if since >= idleTime {
		a.waitEnd = now.Add(staleWait)
	}
	return a.verified, a.waitEnd.Sub(now)
}

// update counts a proxy that is about to be set, or to be removed if next is nil.
func (a *activity) update(p *member, next *Candidate) {
	was, is := p.known && p.candidate.awaitsProbe(), next != nil && next.awaitsProbe()
	if was == is {
		return
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	if is {
		if a.stale++; a.stale == 1 {
			a.verified = make(chan struct{})
		}
	} else if a.stale--; a.stale == 0 {
		close(a.verified)
	}
}

func (c *Candidate) awaitsProbe() bool { return c.Stale && c.Healthy && !c.Fallback }

// served returns the key to call Config.Served with for a report, if any.
func (m *Memory) served(id string, r Report, now time.Time) (key string) {
	if r.Outcome != OK || m.config.Served == nil {
		return ""
	}
	h := m.leases.findOpen(id) // a late report proves nothing about the present
	if h == nil || m.members.ofLease(h.slot) == nil || now.Sub(h.proxy.served) < activeInterval {
		return ""
	}
	if h.spread && r.Took <= 0 { // such a holder names the time of each page, so this was an error or is presumed
		return ""
	}
	h.proxy.served = now
	return h.granted.Key
}
