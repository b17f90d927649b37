package lease

import (
	"slices"
	"time"
)

// beginTrial makes a new lease the trial of the half-open pairs that it uses.
func (m *Memory) beginTrial(h *held, now time.Time) {
	for c := range h.proxy.cooldownsFor(h.target) {
		if !c.opened && c.trial == nil {
			c.setTrial(h)
			m.timers.Drop(c)
			m.log.cooldown(c)
			m.exitBlocked(c.exit, now)
		}
	}
}

// endTrial ends the trials of a lease at a time that may be in the past. Their pairs open if the lease was used, and stay half open
// otherwise.
func (m *Memory) endTrial(h *held, at time.Time, used bool) {
	for len(h.trials) > 0 {
		c := h.trials[0]
		if used {
			m.activeCooldowns--
		}
		c.setTrial(nil)
		c.opened = used
		c.idleFrom(at)
		m.timers.Put(c)
		m.log.cooldown(c)
		m.exitChanged(c.exit, at)
	}
}

// setTrial replaces the trial of a pair. h may be nil.
func (c *cooldown) setTrial(h *held) {
	if c.trial != nil {
		c.trial.trials = slices.DeleteFunc(c.trial.trials, func(other *cooldown) bool { return other == c })
	}
	if c.trial = h; h != nil {
		h.trials = append(h.trials, c)
	}
}

// triedBy reports whether a lease is the trial of a pair. c may be nil.
func (c *cooldown) triedBy(t *slot) bool { return c != nil && c.trial != nil && c.trial.slot == t }

// sharesTrial reports whether leases on a free proxy and on one of the others would try the same pair.
func (p *member) sharesTrial(others []*member, target string) bool {
	for c := range p.cooldownsFor(target) {
		if !c.opened && slices.ContainsFunc(others, func(other *member) bool { return other.linkTo(c.exit) != nil }) {
			return true
		}
	}
	return false
}
