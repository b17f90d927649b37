package blame

import (
	"cmp"
	"slices"
	"time"

	"github.com/proxyfleet/fleet/internal/request/classify"
)

const (
	// maxPreferred is how many proven addresses an attempt may choose from.
	maxPreferred = 8
	// maxSteered is how many requests in a row that cannot be repeated prefer a proven address. The next one takes the rotation, or else a crawl
	// of such requests would never prove another address.
	maxSteered = 3
	// Such requests are steered only while one in steerShare of the last steerMemory attempts was refused.
	steerShare, steerMemory = 12, 24
)

// steering lets the proven addresses of a site that bans take turns, because it may have a limit too.
type steering struct {
	turns   int // how often an address was used or offered first
	steered int // see maxSteered
}

func (st *steering) takeTurn(a *address) {
	st.turns++
	a.turn = st.turns
}

// offer returns the proxies of some addresses, in the order of their turns.
func (st *steering) offer(proven []*address) (proxies []string) {
	if len(proven) == 0 {
		return nil
	}
	slices.SortFunc(proven, func(a, b *address) int { return cmp.Compare(a.turn, b.turn) })
	st.takeTurn(proven[0])
	for _, a := range proven[:min(len(proven), maxPreferred)] {
		proxies = append(proxies, a.proxy)
	}
	return proxies
}

// Preferred returns the proxies that the next attempt should get if they are free. Where the site may ban, proven addresses get the test of a
// hold, a request that cannot be repeated and one that has failed twice. The first retry takes the rotation, because a limit that
// bans would get too many at the addresses that are left. The crawl TestRecovery/harsh-large fails without that.
func (v *Visit) Preferred() []string {
	v.lock()
	defer v.unlock()
	s := v.site
	st, mayBan := &s.steering, s.bans.verdict >= bansSuspected
	switch h, _ := v.holding(); {
	case v.Session:
		return nil
	case s.chance.scout.address != nil && v.begun == 0:
		return []string{s.chance.scout.address.proxy}
	case h != nil && !v.mayBeWave():
		return nil
	case h != nil, v.begun > 1 && mayBan:
	case v.once && mayBan && st.steered < maxSteered && refusesOften(&s.tally):
		st.steered++
	default:
		st.steered = 0
		return nil
	}
	return st.offer(s.bans.provenAmong(s.pages))
}

// refusesOften reports whether steering saves more than it risks. In a long list with few bans, it would only drive some good addresses over their
// limit. TestSteering of internal/tests/yield has both cases.
func refusesOften(s *tally) bool {
	return steerShare*len(s.since(s.attempts-steerMemory, ofSite)) >= min(s.attempts, steerMemory)
}

func (v *Visit) mayBeWave() bool { return v.site.bans.mayBeWave(v.site.refusesWith(classify.Limited)) }

// firstTest returns the time from the start of a hold to its first test. After denials, the pages that are under way show which addresses are
// proven. TestWaveAtASlowSiteCausesNoPause of internal/tests/yield fails without that.
func (v *Visit) firstTest(first *refusal) time.Duration {
	if !first.Kind.Denies() || !v.mayBeWave() {
		return firstHold
	}
	return min(max(firstHold, v.site.usual.median*5/4), checkTime/2)
}

// needsOtherAddress reports whether the denial of a hold's test is too little to find its cause: a proven address has not had the test yet, or
// the site has denied a canary request and had its pause. Trying others before the pause would cost addresses at a limit that bans.
// TestInstantRefusalsOfAWaveLoseNoPage of internal/tests/yield fails without it.
func (v *Visit) needsOtherAddress(h *hold, a Answer, now time.Time) bool {
	s, at := v.site, v.address(a.Proxy, now)
	switch {
	case !a.Kind.Denies() || v.Session || h.cause != causeUnknown || !v.mayBeWave() || s.served > h.since: // or else the caller is the cause
		return false
	case len(s.bans.provenAmong(s.pages)) > 0 && now.Sub(h.started) < checkTime:
		return true
	case h.searches == 0 || !s.canary.refused || len(at.series(ofAddress)) > 1:
		return false
	}
	h.searches--
	h.next = now
	return true
}

// searchLongList takes the refusal of a hold's test. If its address had not been refused yet, and the outage has outlasted the usual window of a
// limit, the next test follows immediately: the site may have banned most of a long list. An earlier search would cost addresses at a limit that
// bans. TestWaveInALongListIsNoOutage of internal/tests/yield fails without it.
func (v *Visit) searchLongList(h *hold, a Answer, now time.Time) {
	long := h.cause == causeSite && h.tested.IsZero() && now.Sub(h.started) > HopelessAfter
	if long && h.tried < maxTried && !v.Session && len(v.address(a.Proxy, now).series(ofAddress)) == 1 {
		h.tried++
		h.next = now
	}
}
