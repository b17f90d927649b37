package pace

import "time"

// minScoutPause is the least time between two scouts.
const minScoutPause = 15 * time.Second

// scout is the one address that runs ahead of its pace or its quota. A limit that has gone, or never was, thus costs seconds, and one
// that holds costs a single refusal.
type scout struct {
	address *address // or nil
	since   time.Time
	pages   int
	refused bool // one has met the limit

	first, due time.Time // when the target first held a request back, and when the next address may run ahead
}

// postpone ends the run. The longer a limit has held, the longer it takes until the next one.
func (c *scout) postpone(now time.Time) {
	if c.first.IsZero() {
		c.first = now
	}
	c.address, c.due = nil, now.Add(max(now.Sub(c.first)/outageShare, minScoutPause))
}

// explore applies a page to the scout, and chooses a new one when that is due.
func (s *site) explore(a *address, v Visit) {
	c := &s.scout
	switch interval := a.learner.interval(); {
	case c.address == a:
		if c.pages++; s.hasPassed(a, v.Now) {
			s.lift(a, v.Now)
		}
	case c.address != nil && v.Now.Sub(c.address.sent) < TTL/4, v.Now.Before(c.due):
	case a.quota.Interval(0, v.Now) > 0, !v.Session && interval == 0 && s.atOnce.most > 0,
		!v.Session && interval > 0 && a.gap < scale(interval, alike) && a.learner.isNarrow() && a.zeal(v.Now) > 0.5:
		c.address, c.since, c.pages = a, v.Now, 0
	}
}

// hasPassed reports whether the scout has had more pages than its limit would have allowed.
func (s *site) hasPassed(a *address, now time.Time) bool {
	if a.quota.Limit > 0 {
		return a.quota.Left(now) < 0
	}
	allowed := float64(firstPages * s.atOnce.most)
	if interval := a.learner.interval(); interval > 0 {
		allowed = ratio(now.Sub(s.scout.since), interval)
	}
	return float64(s.scout.pages) > allowed+alike*float64(max(a.burst, firstPages/2))
}

// lift follows a scout that has passed: a stated quota is ignored, and any other pace is left behind.
func (s *site) lift(by *address, now time.Time) {
	if by.quota.Limit > 0 {
		s.dropQuotas(now)
	} else {
		s.fresh, s.atOnce.most = s.fresh.hurried(), 0
		for _, a := range s.addresses {
			s.follow(a)
			a.learner = a.learner.hurried()
		}
	}
	s.scout.postpone(now)
}

// scoutInterval returns the interval of the scout. It asks for one request beyond its quota. It spends a stated one at once, unless
// its client would then have to wait, so that a penalty for that request falls into the present window.
func (s *site) scoutInterval(a *address, v Visit) time.Duration {
	switch {
	case a.quota.Limit == 0:
		return scale(a.learner.interval(), 1/maxSlowdown)
	case a.derived:
		return a.quota.Interval(v.UnderWay-1, v.Now)
	case v.Session, len(s.addresses) == 1, a.quota.Left(v.Now) < v.UnderWay:
		return max(a.learner.interval(), a.quota.Interval(v.UnderWay-1, v.Now))
	}
	return a.learner.interval()
}
