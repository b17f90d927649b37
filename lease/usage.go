package lease

import (
	"math/rand/v2"
	"time"

	"github.com/proxyfleet/fleet/lease/internal/timeline"
)

// usage enforces Rule.MaxPerProxy and Rule.Interval for a pair of proxy and target. It exists while the pair has open leases or
// its interval runs.
type usage struct {
	proxy  *member
	target string
	rule   *rule
	open   timeline.Timeline[counted]
	next   time.Time // end of the interval; zero once it has passed
	timeline.Position
}

func (u *usage) Due() time.Time { return u.next }

// counted is a lease in usage.open.
type counted struct{ *held }

func (c counted) Pos() *timeline.Position { return &c.usagePosition }

// withJitter lengthens an interval by up to a tenth, so that a target sees no fixed rhythm.
func withJitter(interval time.Duration) time.Duration { return interval + rand.N(interval/10+1) }

// blockedUntil returns until when the rule forbids another lease, or the zero time if it allows one.
func (u *usage) blockedUntil() time.Time {
	if limit := u.rule.MaxPerProxy; limit > 0 && u.open.Len() >= limit {
		return timeline.Later(u.next, u.open.Next())
	}
	return u.next
}

// fire ends the interval.
func (u *usage) fire(m *Memory, now time.Time) {
	m.timers.Drop(u)
	u.next = time.Time{}
	m.usageFell(u)
	m.index.update(u.proxy, now)
	m.forgetIfUnused(u.proxy)
}

// charge counts one request against the interval and the rate of its target. The caller updates the index.
func (m *Memory) charge(p *member, target string, r *rule, now time.Time) {
	l := m.limitsFor(p, target, r)
	if l.interval > 0 {
		u := m.usageOf(p, target, r)
		u.next = now.Add(m.jitter(l.interval))
		m.timers.Put(u)
	}
	m.rates.charge(target, l.rate, now)
}

// countUsage adds an open lease to the usage of its pair, if the rule needs one.
func (m *Memory) countUsage(h *held, r *rule) {
	if r.limitsProxies() {
		h.usage = m.usageOf(h.proxy, h.target, r)
		h.usage.open.Put(counted{h})
	}
}

// usageOf returns the usage of a pair, and creates it if there is none. The caller adds a lease or starts the interval.
func (m *Memory) usageOf(p *member, target string, r *rule) *usage {
	if p.usage == nil {
		p.usage = map[string]*usage{}
	}
	u := p.usage[target]
	if u == nil {
		u = &usage{proxy: p, target: target, rule: r}
		p.usage[target] = u
		m.index.restrict(target, 1)
	}
	return u
}

// usageFell wakes the requests for the target, and deletes the usage if it is empty. The caller updates the index.
func (m *Memory) usageFell(u *usage) {
	m.waiting.freedTarget(u.target)
	if u.open.Len() == 0 && u.next.IsZero() {
		delete(u.proxy.usage, u.target)
		m.index.restrict(u.target, -1)
	}
}

// adjustUsage applies new rules to the open leases, and shortens running intervals that exceed them.
func (m *Memory) adjustUsage(now time.Time) {
	for _, p := range m.members {
		for _, h := range p.open.Items() {
			m.countUsage(h, m.rules.of(h.target))
		}
		for _, u := range p.usage {
			u.rule = m.rules.of(u.target)
			if interval := m.limitsFor(p, u.target, u.rule).interval; interval == 0 {
				u.fire(m, now)
			} else if limit := now.Add(interval); u.next.After(limit) {
				u.next = limit
				m.timers.Put(u)
			}
		}
		if len(p.usage) > 0 {
			m.index.update(p, now)
		}
	}
}
