package lease

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/proxyfleet/fleet/lease/internal/timeline"
)

const (
	minUnreachable = 30 * time.Second
	maxUnreachable = 10 * time.Minute

	// unreachableMark follows the ID in cooldown.bans for a report of Unreachable, so that the lease can still report a ban.
	unreachableMark = "?"
)

// cooldown is the state of a pair of exit and target after a ban. The pair is cooling until its window ends, then half open
// for one trial lease, and open once the trial has ended without a report. A success deletes the cooldown, and so does a
// further window without a ban.
type cooldown struct {
	exit   *exit
	target string        // empty for all targets
	window time.Duration // length of the last window that the rule has set
	steps  int           // windows in a row, including this one
	until  time.Time     // end of the window
	trial  *held         // the lease that tries the half-open pair
	opened bool          // a trial has ended without a report
	bans   []string      // IDs of the leases that have started a window: each may do so once

	earlierBans int // windows for Banned directly before this one; not logged

	// The report that has started the window.
	key        string // of its proxy
	since      time.Time
	outcome    Outcome
	detected   bool          // not logged
	retryAfter time.Duration // length of the window, if the report has set it
	memory     time.Duration // the cooldown stays at least this long after its window; not logged

	change time.Time // when the window ends or, after that, when the cooldown is deleted
	timeline.Position
}

func (c *cooldown) Due() time.Time { return c.change }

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
func (c *cooldown) idleFrom(t time.Time) { c.change = t.Add(max(c.window, c.retryAfter, c.memory)) }

// start begins a window for a report of a lease, or extends the running one to the report's RetryAfter. It reports whether
// anything has changed.
func (c *cooldown) start(by string, report Report, r *rule, now time.Time) bool {
	if report.Outcome == Unreachable {
		return c.startUnreachable(by+unreachableMark, r, now)
	}
	retryAfter := report.RetryAfter
	banned := now.Before(c.until) && c.outcome != Unreachable
	if banned && now.Add(retryAfter).Before(c.until) || slices.Contains(c.bans, by) {
		return false
	}
	if retryAfter == 0 {
		c.window = r.window(c.window)
	}
	if !banned {
		c.steps++
		if c.earlierBans++; c.outcome != Banned {
			c.earlierBans = 0
		}
	}
	c.begin(by, report.Outcome, retryAfter, now)
	return true
}

// stillLimited reports whether no request has got through since a rate limit.
func (c *cooldown) stillLimited() bool { return c.outcome == RateLimited && !c.opened }

// nextRest returns the length of the window after a rate limit under [PaceAuto], or 0 if the last window covers the request.
func (c *cooldown) nextRest(sent time.Time) time.Duration {
	switch {
	case sent.Before(c.until):
		return 0
	case c.stillLimited():
		return max(2*c.retryAfter, firstRest)
	}
	return firstRest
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
	c.setTrial(nil)
	c.opened = false
	c.bans = append(c.bans, by)
}

// cool starts a cooldown for the report of a lease. On a rotating proxy it ends the vendor session instead. p is nil if the proxy
// is gone.
func (m *Memory) cool(p *member, by *slot, report Report, now time.Time) {
	if p != nil && report.Outcome != Unreachable && !m.learnsFrom(by, report) {
		// Otherwise the end of the lease would open the pair for the other proxies of that exit. A pace must count a report once.
		if c := p.exits[formerExit].cooldownsFor(report.Target)[0]; c.triedBy(by) {
			m.coolExit(c.exit, by, report, now)
		}
	}
	switch name := by.exitName(p); {
	case name != "" && report.Outcome != Unreachable:
		m.coolExit(m.cooldowns.namedExit(name), by, report, now)
	case p == nil:
	case !p.candidate.Endpoint.Rotating:
		m.coolExit(m.cooldowns.privateExit(p), by, report, now)
	case by.vendor != nil:
		by.vendor.refused = true
	}
}

func (m *Memory) coolExit(e *exit, by *slot, report Report, now time.Time) {
	c := m.cooldowns.ensure(e, report.Target)
	c.bans = slices.DeleteFunc(c.bans, func(id string) bool {
		return m.leases.find(strings.TrimSuffix(id, unreachableMark)) == nil // it cannot report again
	})
	r := m.rules.of(report.Target)
	report.RetryAfter = r.retryAfter(report.RetryAfter)
	if m.learnsFrom(by, report) {
		m.slowDown(c, by, now)
		if report.RetryAfter = cmp.Or(report.RetryAfter, min(c.nextRest(m.lastRequest(by)), r.MaxCooldown)); report.RetryAfter == 0 {
			return
		}
		c.memory = restMemory
	}
	m.cooldowns.start(c, by, report, r, now)
}
