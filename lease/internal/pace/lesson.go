package pace

import (
	"cmp"
	"time"

	"github.com/proxyfleet/fleet/internal/decision"
)

// An address follows lessonsPerRefusal lessons at first, and as many after each refusal of its own.
const lessonsPerRefusal = 2

// lesson is the latest slowdown that other addresses may follow.
type lesson struct {
	learner learner
	number  int
	burst   int
	at      time.Duration // the interval that was refused
	time    time.Time
	proxy   string
	why     decision.Reason
	// It holds only for the moment until a page shows that there is no outage. It is then final, or else void.
	final, void bool
	forAll      bool // all addresses were refused
}

// teach makes the slowdown of an address the lesson. Refusals that were in flight together make one. Sites apply one limit to all
// addresses.
//
// TestBansAtOneCountKeepTheOthersSlow fails without this.
func (s *site) teach(a *address, l learner, v Attempt, why decision.Reason) {
	last := s.lesson
	if !last.void && (v.Sent.Before(last.time.Add(firstBackoff)) || !last.final && last.number > 0) {
		return
	}
	// The new lesson may turn out void, which would leave the addresses at full speed that have not seen the last one yet. That costs
	// little at a limit that does not ban.
	// TestSlowLimitThatBansIsLearnedInALongList of internal/tests/yield fails without this.
	for _, other := range s.addresses {
		if other.learner.start == 0 && s.bans.kind != curedBlocks {
			s.follow(other)
		}
	}
	s.lesson = lesson{learner: l, number: last.number + 1, burst: cmp.Or(a.burst, a.cycle.pages), at: a.gap, time: v.Now, proxy: a.proxy, why: why}
	a.lesson = s.lesson.number
	s.setScout(nil, decision.Because("another address was refused"))
}

// isOutlasted reports whether the refusal of a sticky session says nothing about the other addresses: one of those has gone on at the same speed,
// for more pages than that limit would allow in two windows. No session tests a pace as a scout, so a needless slowdown would last. A much
// older session does not count, because its pages may come from a slower crawl, or from before the limit.
//
// TestBannedSessionsSlowNoOthers and TestOlderSessionHidesNoLimit of internal/tests/yield have both cases.
func (s *site) isOutlasted(a *address, v Attempt) bool {
	if !v.Session || !a.served || a.blocks > 1 {
		return false
	}
	for _, other := range s.addresses {
		wentOn := other.blocks == 0 && other.sent.After(v.Sent) && other.gap <= scale(a.gap, minSlowdown)
		older := other.cycle.pagesBefore(a.cycle.began) > a.cycle.pages
		if wentOn && !older && other.cycle.pages > 2*(a.cycle.pages+1) {
			return true
		}
	}
	return false
}

// settle makes the lesson final.
func (s *site) settle(now time.Time) {
	l := &s.lesson
	l.final = true
	if l.void {
		return
	}
	if fresh := s.fresh.interval(); fresh == 0 || l.forAll || scale(fresh, alike) > l.at && fresh < l.learner.start {
		s.setPace(l.learner, l.why)
	} else {
		s.log.ChangeAddress(l.proxy, "in use", "some slowed", decision.Because("the addresses at a refused pace slow to %v, and others keep theirs", l.learner.start))
		s.log.Act(decision.Slowed, l.why.For("some addresses to one request every %v", l.learner.start))
	}
	// The address that has set the pace for new ones may have been slowed since. Far too quick a pace would get them all refused.
	if a := s.fastest(); a != nil && a.interval() > pauseFactor*s.fresh.interval() {
		s.setPace(a.learned(), decision.Because("each address has been slowed to that pace or more"))
	}
	if s.bans.kind == harshLimit { // An address would not survive a refusal of its own, so it follows every lesson.
		for _, a := range s.addresses {
			a.lessonsLeft = max(a.lessonsLeft, 1)
		}
	}
	s.refusedAt, s.slowed = l.at, l.time
	s.slowdowns++
	s.postponeScout(decision.Because("another address was refused"), now)
	s.saveBlocked(now)
}

// fastest returns the address with the shortest interval, or nil if there is none. Names break ties, so that a run repeats. A site
// would refuse a new address that is faster than all which it knows.
//
// TestNewAddressIsNoFasterThanTheFastest fails without this.
func (s *site) fastest() (fastest *address) {
	for _, a := range s.addresses {
		if fastest == nil || cmp.Or(cmp.Compare(a.interval(), fastest.interval()), cmp.Compare(a.proxy, fastest.proxy)) < 0 {
			fastest = a
		}
	}
	return fastest
}

// follow gives an address the learner of a final lesson, if that concerns it. A site that has refused one address at a pace would
// refuse the others too.
//
// TestBansAtOneCountKeepTheOthersSlow fails without this.
func (s *site) follow(a *address) {
	l := &s.lesson
	if a.lesson == l.number || a.block != nil || !l.final {
		return
	}
	a.lesson = l.number
	if l.concerns(a) {
		a.adopt(l.learner)
		a.lessonsLeft, a.burst = max(a.lessonsLeft-1, 0), cmp.Or(a.burst, l.burst)
		s.count(a)
		if !a.saved.IsZero() { // A restart would otherwise bring its quicker pace back.
			s.save(a, s.reported)
		}
	}
}

// concerns reports whether an address is likely to share the limit of a lesson. One that the target keeps serving stops following,
// and so leaves the others behind. Some sites limit only the addresses of one network.
//
// TestANetworkDoesNotSlowOtherAddresses fails without this.
func (l *lesson) concerns(a *address) bool {
	interval := a.learner.interval()
	if l.forAll {
		return !a.derived
	}
	if l.void || a.lessonsLeft <= 0 || a.derived || interval >= l.learner.start {
		return false
	}
	return interval == 0 || a.gap == 0 || scale(a.gap, alike*alike) >= l.at
}

// Hasten gives the addresses of a target a mean time between requests, unless they are faster, because others have left. If the
// target counts all addresses together, the remaining ones could otherwise take an hour to find the rate that it has accepted. If
// it does not, it refuses them, and they slow down again.
//
// TestHastenOutlastsABlock fails without this.
func (t *Table) Hasten(target string, gap time.Duration) {
	s, start := t.sites[target], scale(gap, 1/meanJitter)
	if s == nil || !s.isLimiting || start < 2*minInterval {
		return
	}
	for _, a := range s.addresses {
		s.follow(a)
		if a.block != nil { // The others may have caused it.
			a.block.explained = true
		}
		if a.interval() <= start {
			continue
		}
		l := learner{start: start, edge: scale(start, 1/minSlowdown), horizon: max(a.learner.horizon, minHorizon)}
		if a.block != nil {
			a.block.next = l
		}
		a.learner = l
		a.gap = start
		a.mean.length = scale(start, a.mean.weight)
		s.count(a)
	}
}

// Tolerate takes the news that a target does not ban for refusals. Some were reported only for fear of that, so the addresses leave
// their paces behind. A limit then costs each of them a refusal, so a site that answers those with long blocks keeps its paces.
//
// TestStalls/noisy-limit of internal/tests/yield fails without this.
func (t *Table) Tolerate(target string, now time.Time) {
	s := t.sites[target]
	if s == nil || !s.isLimiting || s.usualBlock > 2*shortWindow {
		return
	}
	s.tolerant = true
	s.scout.cheap = true
	s.leavePaces(decision.Because("refusals have had no lasting effect, so the fleet tries a faster pace"), now)
}

// Unlearn takes the news that proxies have caused the silence of a target. It undoes the slowdowns, unless the target has refused in other ways.
//
// TestStalls/flaky-tunnels of internal/tests/yield fails without this.
func (t *Table) Unlearn(target string, now time.Time) {
	if s := t.sites[target]; s != nil && s.isLimiting && s.refusalKinds == (refusalKinds{Silent: s.refusalKinds[Silent]}) {
		s.unlearn(decision.Because("as many requests get no answer at a slow pace, so the proxies may be flaky"), now)
	}
}

// unlearn undoes all slowdowns. A site that bans single addresses, or whose backend fails, refuses as much at a slower pace.
//
// TestSlowdownsEndWithTheErrorsOfABackend fails without this.
func (s *site) unlearn(why decision.Reason, now time.Time) {
	s.concurrency.forget(s.log, why)
	s.setPace(learner{}, why)
	s.lesson = lesson{number: s.lesson.number, final: true, void: true}
	s.setScout(nil, why)
	s.scout = scout{}
	s.slowdowns = 0
	s.usualBlock = 0
	for _, a := range s.addresses {
		a.learner = learner{}
		a.lessonsLeft = lessonsPerRefusal
		if a.block != nil {
			a.block.next = learner{}
			a.block.explained = true
		}
		s.count(a)
		if !a.saved.IsZero() {
			s.save(a, now)
		}
	}
	s.saveFresh(now)
}
