package pace

import (
	"strconv"
	"time"

	"github.com/proxyfleet/fleet/internal/decision"
	"github.com/proxyfleet/fleet/internal/text/amount"
)

// This file has the only functions that change the states of a site. Pages also shorten a pace in small steps, which are no decisions.

// setPace sets the pace for new addresses, which stands for that of the site.
func (s *site) setPace(to learner, why decision.Reason) {
	from, before, after := "full speed", s.fresh.interval(), to.interval()
	if before > 0 {
		from = "pace of " + amount.Duration(before)
	}
	switch {
	case after == 0:
		s.log.Change(from, "full speed", why)
	case after.Round(time.Microsecond) > before.Round(time.Microsecond): // learner.hurried keeps the interval but for rounding
		s.log.Change(from, "slowed to "+amount.Duration(after), why)
	default:
		s.log.Change(from, "speeding up", why)
	}
	s.fresh = to
}

// shortenPace applies one of the small steps. The last one ends the pace.
func (s *site) shortenPace(to learner) {
	if to.start == 0 && s.fresh.start > 0 {
		s.setPace(to, decision.Because("the fastest address kept getting pages at ever shorter intervals; the others follow as they get theirs"))
	}
	s.fresh = to
}

// setBlocking sets what the blocks of the site are taken for.
func (s *site) setBlocking(to blocking, why decision.Reason) {
	s.log.Change(s.bans.kind.String(), to.String(), why)
	s.bans.kind = to
}

// setScout lets an address run ahead of its pace or its quota, or none if a is nil.
func (s *site) setScout(a *address, why decision.Reason) {
	s.recordScout(s.scout.address, a, why)
	s.scout.address = a
}

// setBanScout lets an address test a slowdown after bans at full speed, or none if a is nil.
func (s *site) setBanScout(a *address, why decision.Reason) {
	s.recordScout(s.bans.test.scout, a, why)
	s.bans.test.scout = a
}

// setChanceScout lets an address test at full speed whether refusals are chance, or none if a is nil.
func (s *site) setChanceScout(a *address, why decision.Reason) {
	s.recordScout(s.chance.scout, a, why)
	s.chance = chanceTest{scout: a}
}

func (s *site) recordScout(last, next *address, why decision.Reason) {
	if next != nil {
		s.log.ChangeAddress(next.proxy, "paced", "scout", why)
	} else if last != nil {
		s.log.ChangeAddress(last.proxy, "scout", "scout ended", why)
	}
}

// setBlock begins the block of an address, or ends it if b is nil.
func (s *site) setBlock(a *address, b *block, why decision.Reason) {
	if b != nil {
		s.log.ChangeAddress(a.proxy, "in use", "backoff", why)
	} else {
		s.log.ChangeAddress(a.proxy, "backoff", "in use", why)
	}
	a.block = b
}

// judgeSpeed returns the result of speeds.judge.
func (s *site) judgeSpeed(a *address, took time.Duration, follows bool) time.Duration {
	before := a.speed.lag
	lag := s.speeds.judge(&a.speed, took, follows, len(s.addresses))
	if before == 0 && lag > 0 {
		s.log.ChangeAddress(a.proxy, "in use", "used last", decision.Because("an address took %v for a page, and others take %v", took, s.speeds.usual))
	}
	return lag
}

// set changes the limit on concurrent requests.
func (c *concurrency) set(most int, log decision.Recorder, why decision.Reason) {
	name := func(n int) string {
		if n == 0 {
			return "any concurrency"
		}
		return strconv.Itoa(n) + " at a time"
	}
	log.Change(name(c.most), name(most), why)
	c.most = most
}

// reasonOf describes the refusal that begins the block of an address. The answer is part of the format, so that only the same ones are counted
// together.
func reasonOf(a *address, r Refusal) decision.Reason {
	got := "an address got " + r.Kind.String()
	switch {
	case r.RetryAfter > 0:
		return decision.Because(got+" after %v, with a Retry-After of %v", decision.N(a.cycle.pages, "page"), r.RetryAfter)
	case !a.served:
		return decision.Because(got + " before its first page")
	}
	return decision.Because(got+" after %v, at one request every %v", decision.N(a.cycle.pages, "page"), a.gap)
}
