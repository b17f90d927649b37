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
	case before == 0 && after == 0:
	case after == 0:
		s.log.Change(from, "full speed", why)
		if s.concurrency.most == 0 {
			s.log.Act(decision.FullSpeed, why)
		} else {
			s.log.Act(decision.SpedUp, why.For("to any pace, with limited concurrency"))
		}
	case after.Round(time.Microsecond) > before.Round(time.Microsecond): // learner.hurried keeps the interval but for rounding
		s.log.Change(from, "slowed to "+amount.Duration(after), why)
		s.log.Act(decision.Slowed, why.For("to one request every %v per address", after))
	default:
		s.log.Change(from, "speeding up", why)
		s.log.Act(decision.SpedUp, why)
	}
	s.fresh = to
}

// shortenPace applies one of the small steps. The last one ends the pace.
func (s *site) shortenPace(to learner) {
	if to.start == 0 && s.fresh.start > 0 {
		s.setPace(to, decision.Because("one address was served at ever shorter intervals, and the others follow gradually"))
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

// recordBackoff tells the user about the backoff of an address. A block that lasts has its own record.
func (s *site) recordBackoff(a *address, r Refusal, backoff time.Duration, now time.Time) {
	why := decision.Because("an address got %s", r.answerName())
	if length := now.Sub(a.block.began); length >= banAfter && s.served.After(now.Add(-length/2)) {
		why = decision.Because("an address still got %s after %v, while others were served, so it may be banned or out of quota", r.answerName(), length)
	} else if r.RetryAfter >= banMemory {
		why = decision.Because("an address got a refusal with a long Retry-After, so it may be banned or out of quota")
	}
	s.log.ActOn(a.proxy, decision.Cooldown, why.For("for %v", backoff))
}

// judgeSpeed returns the result of speeds.judge.
func (s *site) judgeSpeed(a *address, took time.Duration, follows bool) time.Duration {
	before := a.speed.lag
	lag := s.speeds.judge(&a.speed, took, follows, len(s.addresses))
	if before == 0 && lag > 0 {
		why := decision.Because("an address took %v for a page, and others take %v", took, s.speeds.usual)
		s.log.ChangeAddress(a.proxy, "in use", "used last", why)
		s.log.ActOn(a.proxy, decision.UsedLast, why)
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
	switch {
	case most == c.most:
	case most == 0:
		log.Act(decision.SpedUp, why.For("to any number of concurrent requests"))
	default:
		log.Act(decision.LimitedConcurrency, why.For("to %v per address", decision.N(most, "request")))
	}
	c.most = most
}

// reasonOf describes the refusal that begins the block of an address. The answer is part of the format, so that only the same ones are counted
// together.
func reasonOf(a *address, r Refusal) decision.Reason {
	got := "an address got " + r.answerName()
	switch {
	case r.RetryAfter > 0:
		return decision.Because("an address was refused with a Retry-After of %v, which suggests a rate limit", r.RetryAfter)
	case !a.served:
		return decision.Because(got + " before its first page")
	}
	return decision.Because(got+" when its requests were %v apart, which may be a rate limit", a.gap)
}
