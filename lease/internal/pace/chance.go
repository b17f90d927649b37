package pace

import (
	"time"

	"github.com/proxyfleet/fleet/internal/decision"
)

// chanceTest is the share of a site in a test for chance, which package blame begins, judges and ends. One scout runs at full speed. No refusal is
// reported meanwhile, so the other addresses keep their paces.
type chanceTest struct {
	scout   *address // or nil
	fetched int
	passed  bool // the site refuses a share of the requests at any pace
}

// concurrency returns how many requests the scout may have in flight.
func (t *chanceTest) concurrency() int { return 1 + t.fetched/pauseFactor }

// explains reports whether a refusal is that of a single bad address. Blame reports no others, until their share grows.
func (t *chanceTest) explains(r Refusal) bool {
	return t.passed && r.Confirmed && r.RetryAfter == 0 && r.Kind != Silent
}

// advanceChanceTest takes a page. It ends a test that blame has forgotten.
func (s *site) advanceChanceTest(a *address, now time.Time) {
	switch t := &s.chance; {
	case t.scout == nil:
	case now.Sub(t.scout.sent) > time.Minute:
		s.setChanceScout(nil, decision.Because("its address is out of use"))
	case a == t.scout:
		t.fetched++
	}
}

// Scout begins a test for chance with an address, and reports whether it did. A slowdown after lasting bans is left to its own scout.
func (t *Table) Scout(v Attempt) bool {
	s := t.site(v.Target, v.Now)
	defer t.recount(s, len(s.addresses))
	a := s.address(v)
	if s.bans.kind == harshLimit || v.Sent.Before(a.backoffEnd) {
		return false
	}
	t.markLimiting(s)
	why := decision.Because("one address runs at full speed, to test whether that brings more refusals")
	s.postponeScout(why, v.Now)
	s.setBanScout(nil, why)
	s.setChanceScout(a, why)
	return true
}

// SetChance ends a test for chance, or revokes its result. If it has passed, that undoes the slowdowns and ends the blocks without a Retry-After.
func (t *Table) SetChance(target string, passed bool, now time.Time) {
	s := t.sites[target]
	if s == nil {
		return
	}
	s.setChanceScout(nil, decision.Because("the test for chance is over"))
	s.chance.passed = passed
	if !passed {
		return
	}
	why := decision.Because("slowing down did not help, so the site seems to refuse at random; cooldowns end too")
	s.unlearn(why, now)
	s.setBlocking(unknownBlocks, why)
	s.setBanScout(nil, why)
	for _, a := range s.addresses {
		if a.block != nil && !a.block.asked {
			s.setBlock(a, nil, why)
			a.backoffEnd = time.Time{}
		}
		a.forgetBlocks()
		s.count(a)
	}
	s.forgetBlocks()
}

// forgetBlocks lets a later limit be learned as if it were the first.
func (a *address) forgetBlocks() {
	a.strikes = 0
	a.blocks = 0
	a.burst = 0
	a.cycle = cycle{}
	a.mean = mean{}
}

func (s *site) forgetBlocks() {
	s.bans = bans{}
	s.outage = outage{}
	s.refusalKinds = refusalKinds{}
	s.futility.relapses = relapses{}
	s.periodPages = 0
	s.tolerant = false
	s.sharedLimit = false
	s.trustedUntil = time.Time{}
}

// IsChance reports whether a target has passed a test for chance.
func (t *Table) IsChance(target string) bool {
	s := t.sites[target]
	return s != nil && s.chance.passed
}

// IsBlocked reports whether an address has had no page since its last refusal.
func (t *Table) IsBlocked(p Pair) bool {
	a := t.sites[p.Target].find(p)
	return a != nil && a.block != nil
}
