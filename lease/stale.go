package lease

import (
	"context"
	"sync/atomic"
	"time"
)

// A stale proxy keeps its place in the order, so that a slow crawl rotates like a fast one. A request that is about to get one has it
// probed first, and other requests pass it over meanwhile. If that probe is late, many proxies may have died together: then all stale
// ones are probed.

const (
	// The probe of one proxy is late after three times its latency, within these bounds.
	minPatience, maxPatience = time.Second, 3 * time.Second
	// staleWait is how long requests wait for the probes of all stale proxies.
	staleWait = 2 * time.Second
	// One proxy is probed ahead of its turn for each requestsPerAhead recent requests, so that a steady crawl does not wait.
	requestsPerAhead, maxAhead = 3, 16
)

// check is the wait for the probes of stale proxies. They are offered last from its start until they are confirmed.
type check struct {
	done     chan struct{} // closed when it is over
	over     bool          // each of its proxies has a verdict, or the time is up
	pending  int           // proxies without a verdict
	all      bool          // it is for all stale proxies of a level, instead of one
	fallback bool
	timer    *time.Timer
}

// running reports whether requests wait for the check. c may be nil.
func (c *check) running() bool { return c != nil && !c.over }

// staleCount is what a request reads without the lock of the store.
type staleCount struct{ stale, proxies atomic.Int32 }

func (c *Candidate) isStale() bool { return c != nil && c.Stale && c.Healthy }

// updateStale follows a proxy that is about to be set, or to be removed if next is nil.
func (m *Memory) updateStale(p *member, next *Candidate) {
	m.counts.proxies.Add(oneIf(next != nil) - oneIf(p.known))
	m.counts.stale.Add(oneIf(next.isStale()) - oneIf(p.known && p.candidate.isStale()))
	if c := p.check; c != nil && !next.isStale() {
		if p.check, c.pending = nil, c.pending-1; c.pending == 0 {
			m.endCheck(c)
		}
	}
}

func oneIf(condition bool) int32 {
	if condition {
		return 1
	}
	return 0
}

// checkFor returns what a request must wait for before it gets some proxies, or nil.
func (m *Memory) checkFor(proxies []*member) (wait *check) {
	for _, p := range proxies {
		if p.check == nil && p.candidate.isStale() {
			m.checkOne(p)
		}
		if p.check.running() {
			wait = p.check
		}
	}
	return wait
}

// checkOne has a stale proxy probed.
func (m *Memory) checkOne(p *member) {
	if m.config.Confirm == nil {
		m.checkAll(p.candidate.Fallback)
		return
	}
	m.beginCheck([]*member{p}, min(max(3*p.candidate.Latency, minPatience), maxPatience))
	go m.config.Confirm(p.candidate.Key)
}

// checkAll has the stale proxies of a level probed. It replaces their checks by one, unless they are part of such a check already.
func (m *Memory) checkAll(fallback bool) {
	var stale []*member
	for _, p := range m.members {
		if !p.isAt(fallback) || !p.candidate.isStale() || p.check != nil && p.check.all {
			continue
		}
		if stale = append(stale, p); p.check != nil {
			m.endCheck(p.check)
		}
	}
	if len(stale) == 0 {
		return
	}
	c := m.beginCheck(stale, staleWait)
	if c.all = true; m.config.Active == nil {
		m.endCheck(c)
	} else {
		go m.config.Active(fallback)
	}
}

func (m *Memory) beginCheck(proxies []*member, patience time.Duration) *check {
	c := &check{done: make(chan struct{}), pending: len(proxies), fallback: proxies[0].candidate.Fallback}
	for _, p := range proxies {
		p.check = c
		m.touched.load(p)
	}
	c.timer = time.AfterFunc(patience, func() { m.giveUpCheck(c, true) })
	return c
}

// giveUpCheck replaces the check of one proxy by that of all. It ends the latter only if it is late.
func (m *Memory) giveUpCheck(c *check, late bool) {
	m.mu.Lock()
	defer m.unlock()
	if m.advance(); !c.over && !c.all {
		m.checkAll(c.fallback)
	}
	if late {
		m.endCheck(c)
	}
}

func (m *Memory) endCheck(c *check) {
	if c.over {
		return
	}
	c.over = true
	c.timer.Stop()
	close(c.done)
	m.waiting.wakeRequests()
}

// answerOrWait returns the answer to a request, after its wait for a free proxy and for the probe of a stale one.
func (m *Memory) answerOrWait(ctx context.Context, r *Request) answer {
	var firstCheck time.Time
	for {
		a, w := m.answerOrEnqueue(r)
		if w != nil {
			a = m.awaitRecorded(ctx, w)
			r = new(*r)
			r.Wait = 0 // a waiter gets a check only when its wait has passed
		}
		switch {
		case a.check == nil:
			return a
		case firstCheck.IsZero():
			firstCheck = time.Now()
		case time.Since(firstCheck) >= minPatience: // one proxy after another turns out to be dead
			m.giveUpCheck(a.check, false)
		}
		select {
		case <-a.check.done:
		case <-ctx.Done():
			return answer{err: ctx.Err()}
		}
	}
}

// noteGrant records the use of a level, and has the stale proxies probed that the next such requests would get.
func (m *Memory) noteGrant(r *Request, l *Lease, recent int) {
	if l.Fallback {
		recent = m.activity.note(true, int(m.counts.proxies.Load()))
	}
	n := min(recent/requestsPerAhead, maxAhead)
	if n == 0 || m.config.Confirm == nil || m.counts.stale.Load() == 0 || r.Session != "" || r.Follows != "" {
		return
	}
	for _, key := range m.staleAhead(r, l.Fallback, n) {
		m.config.Confirm(key)
	}
}

// staleAhead returns the keys of the stale proxies among the next n that are free for a request.
func (m *Memory) staleAhead(r *Request, fallback bool, n int) (keys []string) {
	m.mu.Lock()
	defer m.unlock()
	now, q := m.advance(), m.query(r, fallback)
	var next []*member
	for q.Count = n; next == nil && q.Count > 0; q.Count /= 2 {
		next, _ = m.index.Choose(&q, nil, now)
	}
	for _, p := range next {
		if p.check == nil && p.candidate.isStale() {
			keys = append(keys, p.candidate.Key)
		}
	}
	return keys
}
