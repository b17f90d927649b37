package pace

import (
	"cmp"
	"time"

	"github.com/proxyfleet/fleet/internal/decision"
)

const (
	// firstBanPause follows a scout that is refused. Some sites ban each address after a number of pages of its own, so that proves no limit.
	firstBanPause = 2 * time.Minute
	// The pause ends after bansPerScout further bans, or after one at futileSlowdown times the interval of the first ones. The slowdown then saves
	// few addresses, and would delay the bans that are left for ever.
	bansPerScout, futileSlowdown = 5, 3
	// banSlowdown is the least slowdown for a further ban. Each step that is too small costs addresses.
	banSlowdown = 2
)

// banTest tests the slowdown that follows bans. That is right at first, because the other addresses may be next. But bans often have nothing to
// do with the pace, so one scout runs at full speed. If the site has a limit, that costs this one address.
//
// The zero value has no bans. A site that serves a refused address again has a limit of the usual kind, which ends the test.
type banTest struct {
	began   time.Time     // when the first block began
	pages   int           // the most that a blocked address has had in its last minute
	gap     time.Duration // the shortest that one has had
	blocked int           // the addresses whose block goes on
	lasted  bool          // one of those was refused again after banAfter
	due     time.Time     // when a scout may start, or zero while the blocks may be brief

	scout   *address // or nil
	since   time.Time
	fetched int
	failed  bool          // a scout was refused
	pause   time.Duration // after the last of those, or 0
	further int           // the blocks that have begun since

	// A scout has passed, with so many pages in a minute. Until a time, the pace does not explain the ban of an address with fewer.
	safe      int
	safeUntil time.Time
}

// lastMinute estimates the pages that an address has had in the minute before its latest request.
func (a *address) lastMinute() int {
	return min(a.cycle.pages, int(time.Minute/max(a.gap, time.Millisecond)))
}

// refusedInterval returns the interval at which an address was refused. Gaps beyond its pace come from a crawl that stalls.
func (a *address) refusedInterval() time.Duration {
	return min(a.gap, cmp.Or(a.learner.interval(), a.gap))
}

// covers reports whether a scout has lately been faster than an address, so that the pace does not explain its ban.
func (t *banTest) covers(a *address, now time.Time) bool {
	return now.Before(t.safeUntil) && a.lastMinute() <= t.safe
}

// beginBlock takes an address whose block may be due to its pace.
func (t *banTest) beginBlock(a *address, now time.Time) {
	if t.began.IsZero() {
		t.began = now
	}
	if t.pause > 0 {
		t.reviewPause(a, now)
	}
	t.pages = max(t.pages, a.lastMinute())
	if t.gap == 0 || (a.gap > 0 && a.gap < t.gap) {
		t.gap = a.gap
	}
	t.blocked++
	a.block.tested = true
}

// reviewPause takes an address whose block begins in the pause after a scout.
//
// TestBansOneByOneInALongList and TestSlowdownDoesNotProlongBans of internal/tests/yield fail without this.
func (t *banTest) reviewPause(a *address, now time.Time) {
	t.further++
	futile := t.gap > 0 && a.learner.start > 0 && a.refusedInterval() > futileSlowdown*t.gap
	if futile || t.further >= bansPerScout {
		t.pause = 0
		t.due = now
	} else if next := now.Add(firstBanPause / 2); t.due.Before(next) { // While bans go on, the next scout may be among them.
		t.due = next
	}
}

// slowed returns the learner that follows the block of an address, given an estimate for a limit that only refuses.
//
// TestLimitThatBansLeavesMostOfALongList of internal/tests/yield fails without this.
func (t *banTest) slowed(a *address, estimate learner) learner {
	if t.lasted {
		estimate.start = max(estimate.start, min(banSlowdown*a.refusedInterval(), maxInterval))
	}
	return estimate
}

func (t *banTest) includes(b *block) bool {
	return b.tested && !t.began.IsZero() && !b.began.Before(t.began)
}

// endBlock takes a block that a page has ended, and reports whether it was the last.
func (t *banTest) endBlock(ended *block) bool {
	if !t.includes(ended) {
		return false
	}
	t.blocked--
	return t.blocked == 0
}

// fail begins the pause after a scout that was refused.
func (t *banTest) fail(now time.Time) {
	t.failed = true
	t.further = 0
	t.pause = min(max(pauseFactor*t.pause, firstBanPause), TTL)
	t.due = now.Add(t.pause)
}

// refuse takes a refusal. The test is due once those have gone on for long, or one names a long wait.
func (t *banTest) refuse(b *block, r Refusal, now time.Time) {
	t.lasted = t.lasted || (t.includes(b) && b.apart && now.Sub(b.began) >= banAfter)
	asked := r.Limit == 0 && r.RetryAfter >= banMemory/2
	if at := t.began.Add(banAfter); t.due.IsZero() && !t.began.IsZero() && (asked || !now.Before(at)) {
		t.due = at
	}
}

// hasPassed reports whether the scout has had more pages than a limit would have allowed, even in two windows.
func (t *banTest) hasPassed(now time.Time) bool {
	return float64(t.fetched) > (t.minutes(now)+1)*float64(t.pages)+firstPages
}

func (t *banTest) minutes(now time.Time) float64 { return max(now.Sub(t.since).Minutes(), 1) }

// concurrency returns how many requests the scout may have in flight. That grows, because a limit counts each of them as a refusal.
func (t *banTest) concurrency() int { return 1 + t.fetched/pauseFactor }

// classifyBlock takes a block that begins, and reports whether it says nothing new about the pace. Any other joins a wave.
func (s *site) classifyBlock(a *address, v Attempt) (known bool) {
	switch t := &s.bans.test; {
	case a == t.scout:
		why := decision.Because("it was refused, so the slowdown stays")
		s.log.Act(decision.Tested, why.For("one address at full speed"))
		s.setBanScout(nil, why)
		s.setBlocking(harshLimit, why)
		t.fail(v.Now)
	case !s.shuns(a) && !t.covers(a, v.Now):
		t.beginBlock(a, v.Now)
		s.joinWave(a)
		return false
	}
	return true
}

// advanceBanTest takes a page.
//
// TestBans of internal/tests/yield fails without this.
func (s *site) advanceBanTest(a *address, v Attempt) {
	switch t := &s.bans.test; {
	case a == t.scout:
		t.fetched++
		if t.hasPassed(v.Now) {
			why := decision.Because("it fetched %d pages without a refusal", t.fetched)
			s.log.Act(decision.Tested, why.For("one address at full speed"))
			s.acceptBans(why, v.Now)
		}
	case t.due.IsZero(), v.Now.Before(t.due), t.scout != nil && v.Now.Sub(t.scout.sent) < time.Minute:
	case s.needsBanTest() && !v.Session && a.block == nil && a.learner.interval() > 0:
		s.setBanScout(a, decision.Because("one address runs at full speed, to test whether the pace has caused %v", decision.N(t.blocked, "block")))
		t.since = v.Now
		t.fetched = 0
	}
}

// needsBanTest reports whether the blocks may be bans. If all earlier ones have ended, a scout would probably only earn another. A 429 costs less,
// and that of a scout keeps a pace that a burst has taught from shrinking too fast. TestFirstPagesWaitForTheirLimit of internal/tests/yield
// fails without that.
func (s *site) needsBanTest() bool {
	return s.bans.kind != curedBlocks && !s.bans.restored && (!s.bans.allReturned || !s.refusalKinds[TooMany].IsZero())
}

// accepted returns the test after the bans have turned out not to follow the pace.
func (t *banTest) accepted(now time.Time) banTest {
	if t.scout == nil || !t.hasPassed(now) {
		return banTest{safe: t.safe, safeUntil: t.safeUntil}
	}
	return banTest{safe: int(float64(t.fetched) / t.minutes(now)), safeUntil: now.Add(banMemory)}
}
