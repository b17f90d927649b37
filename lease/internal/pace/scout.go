package pace

import (
	"time"

	"github.com/proxyfleet/fleet/internal/decision"
)

// The least time between two scouts, and the longest where a refusal is cheap.
const minScoutPause, cheapScoutPause = 15 * time.Second, 30 * time.Second

// scout is the one address that runs ahead of its pace or its quota. A limit that has gone, or never was, thus costs seconds, and one
// that holds costs a single refusal.
type scout struct {
	address *address // the address that runs ahead, or nil
	since   time.Time
	pages   int
	cheap   bool // the target does not ban, and its clients tell its limit from chance
	refused bool // a scout has met the limit

	first, due time.Time // when the target first held a request back, and when the next address may run ahead
}

// postponeScout ends the run. The longer a limit has held, the longer it takes until the next one.
func (s *site) postponeScout(why decision.Reason, now time.Time) {
	s.setScout(nil, why)
	c := &s.scout
	if c.first.IsZero() {
		c.first = now
	}
	c.due = now.Add(max(c.pause(now), c.due.Sub(now)))
}

// pause returns the time until the next run. It grows, because a site that has kept its limit for long will probably keep it, and
// counts the refusal of each scout.
//
// TestABlockAtAProvenPaceSlowsTheAddress fails without this.
func (c *scout) pause(now time.Time) time.Duration {
	pause := max(now.Sub(c.first)/outageShare, minScoutPause)
	if c.cheap {
		return min(pause, cheapScoutPause)
	}
	return pause
}

// charge postpones the next run for a further request that was in flight when a paced address met the limit. Where refusals arrive
// slowly, a scout costs several of them too. Such a site counts each of them towards a ban.
func (c *scout) charge(a *address, now time.Time) {
	if a.block != nil && a.learner.start > 0 && !c.first.IsZero() {
		c.due = minTime(c.due.Add(c.pause(now)), now.Add(pauseFactor*c.pause(now)))
	}
}

// advanceScout applies a page to the scout, and chooses a new one when that is due. Sites raise or lift their limits without
// notice.
//
// TestABlockAtAProvenPaceSlowsTheAddress fails without this.
func (s *site) advanceScout(a *address, v Attempt) {
	switch c := &s.scout; {
	case c.address == a && a.quota.Left(v.Now) < 0:
		s.dropQuotas(v.Now)
		s.postponeScout(decision.Because("the scout was served beyond the quota"), v.Now)
	case c.address == a:
		c.pages++
		if s.hasPassed(a, v.Now) {
			s.leavePaces(decision.Because("in a test, one address fetched %d pages at a faster pace without a refusal", c.pages), v.Now)
		}
	case c.address != nil && v.Now.Sub(c.address.sent) < TTL/4, v.Now.Before(c.due):
	case s.mayScout(a, v):
		s.setScout(a, decision.Because("one address runs ahead, to test whether the limit still holds"))
		c.since = v.Now
		c.pages = 0
	}
}

// mayScout reports whether something holds an address back that is worth a test, and whether the address can afford a refusal.
func (s *site) mayScout(a *address, v Attempt) bool {
	switch interval := a.learner.interval(); {
	case a.quota.Interval(0, v.Now) > interval, a.derived:
		return !v.Now.Before(s.quotasTested)
	case v.Session, v.Now.Before(s.scout.due.Add(pauseFactor * s.usualBlock)): // A refused scout costs a block.
		return false
	case interval == 0:
		return s.concurrency.most > 0
	default:
		return a.gap < scale(interval, alike) && a.learner.isNarrow() && s.affordsRefusal(a, v.Now)
	}
}

// hasPassed reports whether the scout has had more pages than its pace would have allowed, even with the bursts of two windows.
func (s *site) hasPassed(a *address, now time.Time) bool {
	allowed := float64(pauseFactor * s.concurrency.most)
	if interval := a.learner.interval(); interval > 0 {
		allowed = ratio(now.Sub(s.scout.since), interval)
	}
	return allowed > 0 && !a.derived && float64(s.scout.pages) > allowed+2*float64(max(a.burst, 2))
}

// leavePaces lets all addresses leave their pace behind. A site that serves the scout has raised its limit for all of them.
func (s *site) leavePaces(why decision.Reason, now time.Time) {
	s.setPace(s.fresh.hurried(), why)
	s.concurrency.set(s.concurrency.next(), s.log, why)
	for _, a := range s.addresses {
		s.follow(a)
		a.learner = a.learner.hurried()
		a.mean = mean{} // The old limit says nothing about the next.
		a.cycle = cycle{}
	}
	s.postponeScout(why, now)
}

// scoutInterval returns the interval of the scout. It asks for one request beyond a quota that is not tested yet. It spends a stated
// one immediately, unless its client would then have to wait, so that a penalty for that request falls into the present window.
func (s *site) scoutInterval(a *address, v Attempt) time.Duration {
	interval := max(a.learner.interval(), s.short.within(a.quota, v.Now))
	switch {
	case a.derived:
		return a.quota.Interval(v.InFlight-1, v.Now)
	case a.quota.Limit == 0, v.Now.Before(s.quotasTested):
		return max(min(interval/pauseFactor, firstBackoff), a.quota.Interval(v.InFlight, v.Now))
	case v.Session, len(s.addresses) == 1, a.quota.Left(v.Now) < v.InFlight:
		return max(interval, a.quota.Interval(v.InFlight-1, v.Now))
	}
	return interval
}
