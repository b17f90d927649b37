package lease

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"sync"
	"time"

	"github.com/proxyfleet/fleet/lease/internal/timeline"
)

// Memory is a [Store] within this process. With a [Log], leases and cooldowns survive the process.
//
// It has no goroutines, and timers only while a request waits. Each method first ends what has expired, so its result depends
// on the monotonic clock and not on a cleanup. Only Acquire waits for anything other than the log.
//
// A grant, a refusal, a release and a change of health cost O(log n) for n proxies, however many of them are unavailable. The
// first request with a selector or target may visit every proxy that has the rarest attribute of the selector. Frequent ones get
// an index, which each change of a proxy in it must update. The memory for these indexes is bounded; beyond the bound, requests
// take longer. A proxy that comes free may be offered to one waiting request of each selector and target. A change of a
// cooldown updates each proxy with that exit.
type Memory struct {
	config    Config
	spread    *order // for Request.Spread; nil if the configuration names a policy
	ownWindow bool   // the configuration has set CooldownWindow
	jitter    func(interval time.Duration) time.Duration

	mu       sync.Mutex
	stopped  error              // set when the log has failed
	members  map[string]*member // the proxies, by key
	exits    map[string]*exit   // the named ones
	index    index              // finds free proxies in the order of the policy
	leases   leaseTable         // open and recently ended leases, by ID
	expiry   expiry             // open leases, by expiry time
	rules    ruleSet
	rates    rateLimiter
	paces    paceTable
	turns    turnTable
	requests requestTable
	sessions sessionTable
	timers   timeline.Timeline[timer]
	waiting  waitQueue
	alarm    alarm // calls advance while requests wait
	outage   outageWatch
	demand   demandTable
	log      logBuffer

	activeCooldowns int // cooling or half open
	grants          uint64
	uses            uint64 // grants and ends; see Standing.Used
	lastGrantedRank Rank
	scratch         []*held // reused by grant
}

var _ Store = (*Memory)(nil)

// timer is state that changes at a known time.
type timer interface {
	timeline.Item
	// fire makes the change. It must remove the timer from m.timers, or move it to a later time.
	fire(m *Memory, now time.Time)
}

// NewMemory returns a store with the contents of its log and no proxies. The error lists all problems of the configuration,
// or comes from the log.
func NewMemory(c Config) (*Memory, error) {
	var spread *order
	if c.Policy == nil {
		spread = &order{Spread{}, -1} // rules number theirs from 0
	}
	ownWindow := c.CooldownWindow != 0
	c = c.withDefaults()
	if err := c.validate(); err != nil {
		return nil, err
	}
	m := &Memory{
		config:    c,
		spread:    spread,
		jitter:    withJitter,
		ownWindow: ownWindow,
		paces:     paceTable{byTarget: map[string]*pace{}},
		turns:     turnTable{lines: map[pair]*line{}, ready: map[string]*timeline.Timeline[*line]{}},
		rates:     rateLimiter{byTarget: map[string]*nextGrant{}},
		members:   map[string]*member{},
		exits:     map[string]*exit{},
		index:     newIndex(),
		leases:    newLeaseTable(),
		expiry:    expiry{lists: map[time.Duration]*ttlList{}},
		requests:  requestTable{},
		log:       logBuffer{log: c.Log},
	}
	m.rules = m.newRuleSet(c.Targets)
	m.sessions = sessionTable{byName: map[string]*session{}, ttl: c.MaxTTL, log: &m.log}
	m.waiting = newWaitQueue(&m.index)
	m.alarm.ring = m.onAlarm
	m.outage.alarm.ring = m.probeForWaiters
	if err := m.restore(); err != nil {
		return nil, err
	}
	return m, nil
}

// Set adds a proxy or updates it. Its open leases keep the endpoint that they were granted with.
func (m *Memory) Set(c Candidate) {
	m.mu.Lock()
	defer m.unlock()
	now := m.advance()
	p := m.members[c.Key]
	if p == nil {
		p = m.newMember(c.Key)
	}
	c.Key = p.candidate.Key // one copy of the string is enough
	c.Healthy = c.Healthy && !c.Draining
	moves := !p.known || !maps.Equal(p.candidate.Attributes, c.Attributes)
	if moves {
		c.Attributes = m.index.intern(c.Attributes)
	} else {
		c.Attributes = p.candidate.Attributes
	}
	c.Endpoint.Attributes = c.Attributes
	if !p.known {
		p.draw(m.lastGrantedRank)
	}
	p.known = true
	m.replaceCandidate(p, &c, now)
	m.index.names.set(p)
	p.rank = p.rankBy(m.config.Policy, p.front, p.random)
	if moves {
		m.index.add(p, now)
	} else {
		m.index.update(p, now)
	}
	m.waiting.freed(p)
	m.waiting.mayMove(p)
	m.serve(now)
}

// replaceCandidate gives a proxy a new description, and updates its cooldowns and failures. The caller updates the index.
func (m *Memory) replaceCandidate(p *member, c *Candidate, now time.Time) {
	if c.Endpoint.Rotating {
		c.Exit, c.PresumedExit, c.FormerExit = "", "", ""
	}
	replaced := p.candidate.Incarnation != c.Incarnation
	if replaced || c.Endpoint.Rotating {
		for cooldown := range p.exits[privateExit].all {
			m.dropCooldown(cooldown)
		}
	}
	if replaced {
		m.forgetFailures(p)
	} else if p.recovered(c) {
		m.endPenalty(p.failures, now)
	}
	p.candidate = c
	m.setExits(p, now)
}

// Remove removes a proxy. Its open leases cannot be renewed, but count towards MaxLeases if the key is set again before they
// end. A proxy that is set again with the same incarnation keeps its leases and cooldowns. Those of its exit stay in any case.
func (m *Memory) Remove(key string) {
	m.mu.Lock()
	defer m.unlock()
	now := m.advance()
	p := m.members[key]
	if p == nil || !p.known {
		return
	}
	m.index.remove(p)
	m.index.names.remove(p)
	m.leaveExits(p)
	p.known = false
	m.forgetFailures(p)
	m.forgetIfUnused(p)
	m.waiting.mayMove(p)
	m.serve(now)
}

// advance applies all changes that are due, serves the waiting requests, and returns the current time. Every operation calls
// it first.
func (m *Memory) advance() time.Time {
	now := time.Now()
	var last time.Time
	for h := m.expiry.first(); h != nil && !h.expires.After(now); h = m.expiry.first() {
		if h.expires.After(last) { // leases that expire together count as one use
			last = h.expires
			m.uses++
		}
		m.end(h, h.expires, "expired")
	}
	m.leases.forget(now, &m.log)
	for t, ok := m.timers.First(); ok && !t.Due().After(now); t, ok = m.timers.First() {
		t.fire(m, now)
	}
	m.sessions.expire(now)
	m.paces.trim(now)
	m.serve(now)
	return now
}

// unlock appends the changes of the operation to the log, and unlocks the store.
func (m *Memory) unlock() {
	m.log.flush()
	m.mu.Unlock()
}

// awaitLog waits until the log has room for a grant or a renewal, and refuses it during an outage.
func (m *Memory) awaitLog(ctx context.Context) error {
	if remote, ok := m.config.Log.(RemoteLog); ok {
		if err := remote.Ready(); err != nil {
			return err
		}
	}
	return m.sync(ctx, maxBacklog)
}

// commit waits until an operation on a lease is durable. For a transient lease it only asks whether the log still confirms.
func (m *Memory) commit(ctx context.Context, transient bool) error {
	if transient && m.config.Log != nil {
		return m.stopIfFinal(ctx, m.config.Log.Sync(ctx, 0))
	}
	return m.sync(ctx, 0)
}

// sync waits, without the lock, until at most pending records are not durable.
func (m *Memory) sync(ctx context.Context, pending uint64) error {
	return m.stopIfFinal(ctx, m.log.sync(ctx, pending))
}

// stopIfFinal stops the store if its log has failed, because its state is ahead of what a crash would leave.
func (m *Memory) stopIfFinal(ctx context.Context, err error) error {
	if err == nil || errors.Is(err, ctx.Err()) || errors.Is(err, ErrNotReady) {
		return err
	}
	m.mu.Lock()
	defer m.unlock()
	m.stopped = ErrNotReady
	m.waiting.fail(ErrNotReady)
	return fmt.Errorf("%w: its log failed: %w", ErrNotReady, err)
}

// instance returns a proxy, or nil if that incarnation is gone.
func (m *Memory) instance(key, incarnation string) *member {
	p := m.members[key]
	if p == nil || !p.known || p.candidate.Incarnation != incarnation {
		return nil
	}
	return p
}

// leased returns the proxy of a lease, or nil if that incarnation is gone. It gives a restored lease its endpoint.
func (m *Memory) leased(t *slot) *member {
	p := m.instance(t.granted.Key, t.granted.Incarnation)
	if p != nil && t.restored {
		name := t.granted.exitName()
		t.granted, t.restored = p.candidate, false
		if name != p.candidate.exitName() {
			t.granted = new(*p.candidate)
			t.granted.Exit, t.granted.PresumedExit = "", name
		}
	}
	return p
}

// rerank updates the rank and the index entries of a proxy after its leases or its failures have changed.
func (m *Memory) rerank(p *member, now time.Time) {
	if !p.known {
		return
	}
	p.draw(m.lastGrantedRank)
	p.rank = p.rankBy(m.config.Policy, p.front, p.random)
	m.index.update(p, now)
}

func (m *Memory) newMember(key string) *member {
	p := &member{candidate: &Candidate{Key: key}}
	p.open = timeline.In(p.inline[:])
	m.members[key] = p
	return p
}

// forgetIfUnused deletes a removed proxy once nothing refers to it.
func (m *Memory) forgetIfUnused(p *member) {
	if !p.known && p.open.Len() == 0 && p.exits[privateExit].exit == nil && len(p.usage) == 0 {
		delete(m.members, p.candidate.Key)
	}
}
