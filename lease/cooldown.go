package lease

import (
	"cmp"
	"slices"
	"strings"
	"time"
)

const (
	minUnreachable = 30 * time.Second
	maxUnreachable = 10 * time.Minute

	// unreachableMark follows the ID in cooldown.bans for a report of Unreachable, so that the lease can still report a ban.
	unreachableMark = "?"
)

// cooldown is the state of a pair of proxy and target after a ban. The pair is cooling until its window ends, then half open
// for one trial lease, and open once the trial has ended without a report. A success deletes the cooldown, and so does a
// further window without a ban.
type cooldown struct {
	proxy  *member
	target string        // empty for all targets
	window time.Duration // length of the last window that the rule has set
	steps  int           // windows in a row, including this one
	until  time.Time     // end of the window
	trial  *held         // the lease that tries the half-open pair
	opened bool          // a trial has ended without a report
	bans   []string      // IDs of the leases that have started a window: each may do so once

	// The report that has started the window.
	since      time.Time
	outcome    Outcome
	retryAfter time.Duration // length of the window, if the report has set it

	change   time.Time // when the window ends or, after that, when the cooldown is deleted
	position int
}

func (c *cooldown) due() time.Time  { return c.change }
func (c *cooldown) heapIndex() *int { return &c.position }

// fire ends the window, or deletes the cooldown.
func (c *cooldown) fire(m *Memory, now time.Time) {
	if c.change.Equal(c.until) {
		c.idleFrom(c.until)
		m.timers.put(c)
	} else {
		m.dropCooldown(c)
	}
	m.index.update(c.proxy, now)
	m.waiting.freed(c.proxy)
}

// blockedUntil returns until when the pair cannot be leased, or the zero time if it can.
func (c *cooldown) blockedUntil(now time.Time) time.Time {
	switch {
	case now.Before(c.until):
		return c.until
	case c.trial != nil:
		return c.trial.expires
	}
	return time.Time{}
}

// idleFrom schedules the deletion of the cooldown for one window after a time.
func (c *cooldown) idleFrom(t time.Time) { c.change = t.Add(max(c.window, c.retryAfter)) }

// start begins a window for a report of a lease, or extends the running one to the report's RetryAfter. It reports whether
// anything has changed.
func (c *cooldown) start(by string, report Report, r *rule, now time.Time) bool {
	if report.Outcome == Unreachable {
		return c.startUnreachable(by+unreachableMark, r, now)
	}
	retryAfter := r.retryAfter(report.RetryAfter)
	banned := now.Before(c.until) && c.outcome != Unreachable
	if banned && now.Add(retryAfter).Before(c.until) || slices.Contains(c.bans, by) {
		return false
	}
	if retryAfter == 0 {
		c.window = r.window(c.window)
	}
	if !banned {
		c.steps++
	}
	c.begin(by, report.Outcome, retryAfter, now)
	return true
}

// startUnreachable begins a short window unless one is running. It leaves the series of bans as it is.
func (c *cooldown) startUnreachable(by string, r *rule, now time.Time) bool {
	if now.Before(c.until) || slices.Contains(c.bans, by) {
		return false
	}
	length := minUnreachable
	if c.outcome == Unreachable {
		length = max(length, 2*c.retryAfter)
	}
	c.begin(by, Unreachable, min(length, maxUnreachable, r.MaxCooldown), now)
	return true
}

func (c *cooldown) begin(by string, outcome Outcome, retryAfter time.Duration, now time.Time) {
	c.since, c.outcome, c.retryAfter = now, outcome, retryAfter
	c.until = now.Add(cmp.Or(retryAfter, c.window))
	c.change = c.until
	c.trial, c.opened = nil, false
	c.bans = append(c.bans, by)
}

// cool starts a cooldown for a ban that a lease has reported. On a rotating proxy it ends the vendor session instead.
func (m *Memory) cool(p *member, by *slot, report Report, r *rule, now time.Time) {
	if p.candidate.Endpoint.Rotating {
		if by.vendor != nil {
			by.vendor.refused = true
		}
		return
	}
	c := p.cooldowns[report.Target]
	if c == nil {
		c = m.newCooldown(p, report.Target)
	}
	c.bans = slices.DeleteFunc(c.bans, func(id string) bool {
		return m.leases.find(strings.TrimSuffix(id, unreachableMark)) == nil // it cannot report again
	})
	wasOpen := c.opened
	if !c.start(by.id, report, r, now) {
		return
	}
	if wasOpen {
		m.activeCooldowns++
	}
	m.timers.put(c)
	m.index.update(p, now)
	m.log.cooldown(c)
}

// succeed deletes the cooldowns that a success refutes: that of the target and that for all targets. A success counts only
// from the trial or on an open pair, because any other may be older than the ban.
func (m *Memory) succeed(p *member, by *slot, target string, now time.Time) {
	for _, c := range p.cooldownsFor(target) {
		if c != nil && (c.opened || c.trial != nil && c.trial.slot == by) {
			m.dropCooldown(c)
			m.index.update(p, now)
			m.waiting.freed(p)
		}
	}
}

// beginTrial makes a new lease the trial of the half-open pairs that it uses.
func (m *Memory) beginTrial(h *held) {
	for _, c := range h.proxy.cooldownsFor(h.target) {
		if c != nil && !c.opened && c.trial == nil {
			c.trial = h
			m.timers.drop(c)
			m.log.cooldown(c)
		}
	}
}

// endTrial ends the trials of a lease. Their pairs open if the lease was used, and stay half open otherwise.
func (m *Memory) endTrial(h *held, at time.Time, used bool) {
	for _, c := range h.proxy.cooldownsFor(h.target) {
		if c == nil || c.trial != h {
			continue
		}
		if used {
			m.activeCooldowns--
		}
		c.trial, c.opened = nil, used
		c.idleFrom(at)
		m.timers.put(c)
		m.log.cooldown(c)
		m.waiting.freed(h.proxy)
	}
}

func (m *Memory) newCooldown(p *member, target string) *cooldown {
	c := &cooldown{proxy: p, target: target}
	if p.cooldowns == nil {
		p.cooldowns = map[string]*cooldown{}
	}
	p.cooldowns[target] = c
	m.activeCooldowns++
	m.index.restrict(target, 1)
	return c
}

// dropCooldown deletes a cooldown. The caller updates the index.
func (m *Memory) dropCooldown(c *cooldown) {
	m.timers.drop(c)
	if !c.opened {
		m.activeCooldowns--
	}
	delete(c.proxy.cooldowns, c.target)
	m.index.restrict(c.target, -1)
	m.forgetIfUnused(c.proxy)
	m.log.add(Record{Key: c.proxy.candidate.Key, Target: c.target, Gone: true})
}

func (m *Memory) forgetCooldowns(p *member) {
	for _, c := range p.cooldowns {
		m.dropCooldown(c)
	}
}
