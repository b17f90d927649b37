package blame

import (
	"cmp"
	"math/bits"
	"slices"
	"time"

	"github.com/proxyfleet/fleet/internal/request/classify"
)

const (
	// maxPreferred is how many proven addresses an attempt may choose from.
	maxPreferred = 8
	// calmAttempts between two holds show that the second has a cause of its own.
	calmAttempts = 256
	// maxSteered is how many requests in a row that cannot be repeated prefer a proven address. The next one takes the rotation, or else a crawl
	// of such requests would never prove another address.
	maxSteered = 3
	// Such requests are steered only while one in steerShare of the last steerMemory attempts was refused.
	steerShare, steerMemory = 8, 24
)

// standing is what a site has shown about bans of single addresses. An address is proven while its last answer is a page. Where the site bans,
// the refusal of any other says nothing about the site or the URL. The crawls of TestBans fail without it.
type standing struct {
	selective          bool // the site has served one address after it has refused unproven ones
	reported, returned int  // the addresses with a confirmed refusal, and those that were served again

	// refused has a bit for each of the latest attempts of addresses that were served since the latest hold. A limit that all addresses share
	// refuses those as often as new ones.
	refused uint16
	limited bool // too many were refused
	samples int  // all such attempts

	lasting lastingBans

	wave    int // the number of the first refusal of the first hold after a calm
	since   int // the number of the first refusal of the latest hold; the address of an earlier page may be banned now
	turns   int // how often an address was used or offered first
	steered int // see maxSteered
}

// mayBan reports whether the site refuses some addresses while it serves others.
func (st *standing) mayBan() bool { return st.lasting.areShown() || st.singlesOutUnproven() }

// singlesOutUnproven reports whether the site refuses only unproven addresses. A rate limit does too, but serves most again after their backoff.
func (st *standing) singlesOutUnproven() bool {
	return st.selective && !st.limited && (st.returned == 0 || 2*st.returned < st.reported)
}

// bans reports whether proven addresses have confirmed singlesOutUnproven, by being served again and again. Lasting bans are not enough, because
// a limit that bans would get no hold when it takes the next addresses.
func (st *standing) bans() bool {
	return st.singlesOutUnproven() && st.samples >= bannedAfter && othersPerRefusal*bits.OnesCount16(st.refused) <= st.samples
}

// beginHold takes the number of the first refusal of a hold.
func (st *standing) beginHold(first int) {
	if st.since == 0 || first-st.since > calmAttempts { // the refusals may be those of a wave of bans
		st.refused = 0
		st.samples = 0
		st.limited = false
		st.wave = first
	}
	st.since = first
}

// noteAnswer takes a page or a refusal, before the tallies do. The crawl TestBans/shared-p300 fails without it.
func (st *standing) noteAnswer(a *address, refused bool) {
	if a.lastPage <= st.since || len(a.series(ofAddress)) > 0 {
		return
	}
	st.samples++
	st.refused <<= 1
	if refused {
		st.refused++
	}
	st.limited = st.limited || bits.OnesCount16(st.refused) >= bannedAfter
}

// mayHaveBanned reports whether an address has had no page since the site has banned several others. A long list finds those only one by one.
func (st *standing) mayHaveBanned(a *address) bool {
	return st.bans() && st.isUntested(a)
}

// isUntested is mayHaveBanned for a site whose refusals may still be those of a limit.
func (st *standing) isUntested(a *address) bool {
	return st.reported-st.returned >= bannedAfter && a.lastPage <= st.since
}

// confirms returns a refusal that is enough by itself, or nil.
func (st *standing) confirms(r *refusal) []*refusal {
	if r.cleared && !r.reported && st.mayHaveBanned(r.address) {
		return []*refusal{r}
	}
	return nil
}

// notePage takes the earlier refusals of a URL that an address has got, and the series of refusals that the page ends.
func (st *standing) notePage(by *address, cleared, series []*refusal) {
	ofUnproven := func(r *refusal) bool { return r.address != by && (r.address.served == 0 || r.again) }
	ofURLs := sampleOf(series, ofSite, func(r *refusal) bool { return ofUnproven(r) && !r.repeated })
	st.selective = st.selective || slices.ContainsFunc(cleared, ofUnproven) || ofURLs.Refusals >= bannedAfter
}

func (st *standing) takeTurn(a *address) {
	st.turns++
	a.turn = st.turns
}

// seemsBanned reports whether the site has served others since it has refused an address, or since its latest bans.
func (s *site) seemsBanned(a *address) bool {
	if own := a.series(ofAddress); a.reported && len(own) > 0 && own[0].number[ofSite] < s.served {
		return true
	}
	return s.standing.mayHaveBanned(a) && s.served > s.standing.since
}

// isUnproven reports whether a refusal says nothing about its URL. A wave of bans looks like a limit until an address is refused twice, and
// would use up the retries of a page by then. TestAWaveOfBansUsesUpNoRetries of internal/tests/yield fails without that.
func (s *site) isUnproven(r *refusal) bool {
	st := &s.standing
	return r.repeatsBan() || (st.mayBan() && (r.address.served == 0 || r.banned)) || (!st.limited && st.isUntested(r.address) && s.served > st.since)
}

// isOfAddress reports whether a refusal says nothing about the site. Sites deny whole countries and networks from the start, so that needs no
// other evidence. TestBlockedNewAddressesAreNoSteadyLimit fails without it.
func (r *refusal) isOfAddress() bool {
	return r.deniesNewAddress() || r.repeatsBan() || ((r.address.served == 0 || r.banned) && r.address.standing.bans())
}

func (r *refusal) deniesNewAddress() bool { return r.address.served == 0 && r.Kind.Denies() }

// Preferred returns the proxies that the next attempt should get if they are free. Where the site may ban, proven addresses get the test of a
// hold, a request that cannot be repeated and one that has failed twice. The first retry takes the rotation, because a limit that
// bans would get too many at the addresses that are left. The crawl TestRecovery/harsh-large fails without that.
func (v *Visit) Preferred() []string {
	v.lock()
	defer v.unlock()
	st := &v.site.standing
	switch h, _ := v.holding(); {
	case v.Session:
		return nil
	case h != nil && !v.site.mayBeWave():
		return nil
	case h != nil, v.begun > 1 && st.mayBan():
	case v.once && st.mayBan() && st.steered < maxSteered && v.site.refusesOften():
		st.steered++
	default:
		st.steered = 0
		return nil
	}
	return v.site.provenProxies()
}

// refusesOften reports whether steering saves more than it risks. In a long list with few bans, it would only drive some good addresses over their
// limit. TestSteering of internal/tests/yield has both cases.
func (s *site) refusesOften() bool {
	return steerShare*len(s.since(s.attempts-steerMemory, ofSite)) >= min(s.attempts, steerMemory)
}

// mayBeWave reports whether a hold may be due to bans of single addresses, because the site has not served most of the refused ones again. A rate
// limit has least left for the address that it has served last, so the first 429s do not count. The crawl TestUsualSites/fail2ban-images fails
// without that.
func (s *site) mayBeWave() bool {
	st := &s.standing
	return st.lasting.areShown() || !st.limited && (2*st.returned < st.reported || st.reported == 0 && !s.refusesWith(classify.Limited))
}

// firstTest returns the time from the start of a hold to its first test. After denials, the pages that are under way show which addresses are
// proven. TestWaveAtASlowSiteCausesNoPause of internal/tests/yield fails without that.
func (s *site) firstTest(first *refusal) time.Duration {
	if !first.Kind.Denies() || !s.mayBeWave() {
		return firstHold
	}
	return min(max(firstHold, s.usual.median*5/4), checkTime/2)
}

// needsOtherAddress reports whether the denial of a hold's test is too little to find its cause: a proven address has not had the test yet, or
// the site has denied a canary request and had its pause. Trying others before the pause would cost addresses at a limit that bans.
// TestInstantRefusalsOfAWaveLoseNoPage of internal/tests/yield fails without it.
func (v *Visit) needsOtherAddress(h *hold, a Answer, now time.Time) bool {
	s, at := v.site, v.address(a.Proxy, now)
	switch {
	case !a.Kind.Denies() || v.Session || h.cause != causeUnknown || !s.mayBeWave() || s.served > h.since: // or else the caller is the cause
		return false
	case len(s.proven()) > 0 && now.Sub(h.started) < checkTime:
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

// proven returns the addresses of the latest pages that were served since the bans began, and not refused again.
func (s *site) proven() (all []*address) {
	for _, p := range s.pages {
		if a := p.address; p.number > s.standing.wave && len(a.series(ofAddress)) == 0 && !slices.Contains(all, a) {
			all = append(all, a)
		}
	}
	return all
}

// provenProxies returns those of the proven addresses. They take turns, because the site may have a limit too.
func (s *site) provenProxies() (proxies []string) {
	proven := s.proven()
	if len(proven) == 0 {
		return nil
	}
	slices.SortFunc(proven, func(a, b *address) int { return cmp.Compare(a.turn, b.turn) })
	s.standing.takeTurn(proven[0])
	for _, a := range proven[:min(len(proven), maxPreferred)] {
		proxies = append(proxies, a.proxy)
	}
	return proxies
}
