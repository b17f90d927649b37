package blame

import (
	"math"
	"time"

	"github.com/proxyfleet/fleet/internal/decision"
	"github.com/proxyfleet/fleet/internal/limit"
)

const (
	// A scout passes with scoutPages in scoutTime or more, which outlast the burst of a limit. It fails at the evidence scoutAlarm for more refusals.
	scoutPages, scoutTime, scoutAlarm = 30, 4 * time.Second, 4.5
	// The next scout follows after scoutPause, and four times as long after each further failure.
	scoutPause, maxScoutPause = 8 * time.Second, time.Hour
)

// chanceScout is the one address that runs at full speed in chanceTest. Speeding up all addresses could get them all banned.
type chanceScout struct {
	address *address // or nil
	pages   int
	seen    time.Time // its latest answer

	failed *address      // the latest scout, which may be banned, or nil
	pause  time.Duration // after the latest failure
	due    time.Time     // when the next one may start
}

// end ends the run, if there is one.
func (s *chanceScout) end() { *s = chanceScout{failed: s.address, pause: s.pause, due: s.due} }

// postpone sets the time of the next run, after a test has failed or its result has ended. held reports whether that has held for a while.
func (s *chanceScout) postpone(held bool, now time.Time) {
	s.pause = max(4*s.pause, scoutPause)
	if s.address != nil && s.pages < scoutPages/2 { // it has soon met a limit
		s.pause *= 4
	}
	s.pause = min(s.pause, maxScoutPause)
	if held {
		s.pause = 0
	}
	s.due = now.Add(s.pause)
}

// isDue reports whether a run is worth its risk. While the last scout stays refused, the next would probably be banned too.
func (s *chanceScout) isDue(now time.Time) bool {
	banned := s.failed != nil && s.failed.run >= confirmedSeries && now.Sub(s.due) < maxScoutPause
	return !banned && !now.Before(s.due)
}

// hasFailed reports whether the scout has met a limit. Its refusals in a row need not wait for pages that are under way, which are few at first.
func (s *chanceScout) hasFailed(share *limit.Chance, now time.Time) bool {
	stuck := !share.Explains(s.address.run-s.pages/2, lostByChance)
	return stuck || share.Rise() > scoutAlarm || s.address.reported || now.Sub(s.seen) > maxHold
}

// mayScout reports whether an address is refused no more often than the others, whose share it must keep to. Where that is high, one page shows too
// little, and a bad scout would pass for banned.
func (s *site) mayScout(at *address) bool {
	share, attempts, refusals := s.expectedShare(), float64(at.answers.Attempts), float64(at.answers.Refusals)
	return !at.reported && refusals <= share*attempts+math.Sqrt(attempts)/4 && (share < 2.0/3 || attempts-refusals > 1)
}

// beginTestIfDue makes the address of a page the scout, if the slowdown is futile.
func (v *Visit) beginTestIfDue(a Answer, at *address, now time.Time) {
	c := &v.site.chance
	leaves := v.Session && v.who.attempts <= v.begun // no session is steered, so one that lasts for a single page would leave the scout idle
	if c.state != noChance || a.Fallback || leaves || !v.site.mayScout(at) || !v.site.isTestDue(now) {
		return
	}
	if !v.h.config.Store.Scout(v.targetName, v.site.part, a.Lease) {
		return
	}
	v.setChance(chanceTest, decision.Because("%.0f%% of the requests are refused in spite of the slowdown, and retries get through", 100*v.site.expectedShare()), now)
	c.scout.address = at
	c.scout.seen = now
}

// recordTest records the result of a test that is ending, if there is one.
func (v *Visit) recordTest(why decision.Reason) {
	if v.site.chance.state == chanceTest {
		v.site.log.Act(decision.Tested, why.For("one address at full speed"))
	}
}

// dismissRefusals keeps the refusals so far from pausing the test or slowing its scout.
func (v *Visit) dismissRefusals(now time.Time) {
	s, why := v.site, decision.Because("the site may refuse at random, which one address now tests")
	for _, r := range s.refusals {
		r.state = max(r.state, provisional)
		r.wait = noWait
	}
	s.settled = s.attempts
	s.reopened = s.attempts + 1
	v.setHold(&s.subject, causeGone, why)
	v.setHold(&v.who.subject, causeGone, why)
	s.setBelief(believing, why, now)
}

// watchScout takes an answer of any address during the test.
func (v *Visit) watchScout(a Answer, at *address, now time.Time) {
	c := &v.site.chance
	if at == c.scout.address {
		c.scout.seen = now
		if a.Kind.Succeeded() {
			c.scout.pages++
		}
	}
	// At a limit, all requests may be old retries.
	telling := v.byChance < 2 && !v.h.urls.get(v.url, now).broken || !v.mayBeBadURL(now)
	if telling && (at == c.scout.address || at.served > 0 && c.explainsRun(at, v.Session)) { // the others show a limit that all addresses share, unless they are banned
		v.watch(a, at, now)
	}
	switch {
	case c.scout.hasFailed(&c.share, now):
		v.setChance(noChance, decision.Because("more requests were refused after %v, so the slowdown stays", decision.N(c.scout.pages, "page")), now)
	case c.scout.pages >= scoutPages && now.Sub(c.since) >= scoutTime && c.share.Rise() < 1:
		v.setChance(byChance, decision.Because("it fetched %d pages, and was refused no more often than at a slow pace", c.scout.pages), now)
	}
}
