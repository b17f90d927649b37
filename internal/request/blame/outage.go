package blame

import (
	"slices"
	"time"

	"github.com/proxyfleet/fleet/internal/decision"
	"github.com/proxyfleet/fleet/internal/limit"
	"github.com/proxyfleet/fleet/internal/request/classify"
)

// This file has the rules that begin, explain and end a hold. They need the site, the caller and the request together, so they are methods of
// Visit.

// workedLater ends the reason for refusals whose URLs are cleared.
const workedLater = ", and the same URLs worked later"

// setHold is the only function that begins or ends the hold of a subject, or changes its cause. An unknown cause begins one, which the caller
// fills in.
func (v *Visit) setHold(of *subject, c cause, why decision.Reason) {
	from := of.hold.state()
	switch c {
	case causeUnknown:
		of.hold = &hold{}
	case causeCaller, causeSite:
		of.hold.cause = c
	case causeURLs, causeAddress, causeGone:
		of.hold = nil
	}
	v.site.log.Change(from, of.hold.state(), why)
	switch {
	case from == of.hold.state():
	case of.hold == nil:
		v.site.log.Act(decision.Resumed, why)
	default:
		v.site.log.Act(decision.Paused, why)
	}
}

// dropStaleHolds ends the holds that no page will end.
func (v *Visit) dropStaleHolds(now time.Time) {
	if c := v.who; c.hold != nil && c.hold.since < v.site.reopened {
		v.setHold(&c.subject, causeGone, decision.Because("the site has served another client since"))
	}
	for _, of := range [...]*subject{&v.site.subject, &v.who.subject} {
		if of.hold.isAbandoned(v.host, now) {
			v.setHold(of, causeGone, decision.Because("the crawl has left the host that refused it"))
		}
	}
}

// beginHoldIfDue begins a hold if refusals are too many for chance, before their URLs are cleared. A site that is down or blocks everything
// would otherwise use up the attempts of all requests. TestOutage fails without it. pauseFailed is the result of site.refutes.
func (v *Visit) beginHoldIfDue(pauseFailed bool, now time.Time) {
	s, c := v.site, v.who
	v.dropStaleHolds(now)
	if s.hold != nil || c.hold != nil {
		return
	}
	refusals := v.suspicious()
	afterPause := len(refusals) == 0 && pauseFailed && s.outlastsPause()
	if afterPause {
		refusals = s.series(ofSite)
	}
	if len(refusals) == 0 {
		return
	}
	first := refusals[0]
	of := &c.subject
	if slices.ContainsFunc(refusals, func(r *refusal) bool { return r.caller != c.name }) {
		of = &s.subject
	}
	v.setHold(of, causeUnknown, describe(refusals, ""))
	s.bans.noteHold(first.number[ofSite])
	age := min(now.Sub(first.at), checkTime) // a cluster may reach far back, with pages in between
	*of.hold = hold{host: first.host, first: first.number[ofSite], since: s.attempts, began: now.Add(-age), started: now, next: now.Add(v.firstTest(first)), afterPause: afterPause}
	if slices.ContainsFunc(refusals, func(r *refusal) bool { return r.host != first.host }) {
		of.hold.host = 0
	}
}

// suspicious returns the refusals that justify a hold: a series of the site or of the caller, or a cluster that is not yet known to be
// a limit.
func (v *Visit) suspicious() []*refusal {
	s := v.site
	if series := s.series(ofSite); s.isLong(series, ofSite, false) {
		return series
	}
	if series := v.who.series(ofCaller); s.isLong(series, ofCaller, v.Session) {
		return series
	}
	if s.slowdown.hasLimit() || s.badURLs {
		return nil
	}
	if cluster := s.cluster(func(*refusal) bool { return true }); len(cluster) > 0 && !s.isOfPart(cluster) {
		return cluster
	}
	return nil
}

// holding returns the subject whose hold keeps back a visit, and its level. The subject is nil if there is none.
func (v *Visit) holding() (*subject, level) {
	switch {
	case v.site.hold.covers(v.host):
		return &v.site.subject, ofSite
	case v.who.hold.covers(v.host) && v.who.hold.since >= v.site.reopened:
		return &v.who.subject, ofCaller
	}
	return nil, 0
}

// passed is like holding, for an attempt that was sent during the hold.
func (v *Visit) passed(a Answer) (*subject, level) {
	if h, l := v.holding(); h != nil && a.Number[ofSite] > h.hold.since {
		return h, l
	}
	return nil, 0
}

// returnTurn lets the next request pass a hold immediately, after one whose answer shows nothing about it. A run of broken URLs would otherwise
// take all turns. A hold without a known cause ends. TestHolds fails without it.
func (v *Visit) returnTurn(a Answer, now time.Time) {
	switch h, _ := v.passed(a); {
	case h == nil:
	case h.hold.cause == causeUnknown: // no refusal has confirmed it
		v.setHold(h, causeGone, decision.Because("the next request got a server error, which is no refusal"))
	default:
		h.hold.next = now
	}
}

// notePassed applies the refusal of a request that has passed a hold. It asks for a canary request, because a site in an outage refuses that
// too, and one with a run of bad URLs serves it. TestOutage fails without it.
func (v *Visit) notePassed(h *subject, l level, a Answer, now time.Time) Verdict {
	switch c := &v.site.canary; {
	case now.Before(h.hold.undecided), v.needsOtherAddress(h.hold, a, now):
	case h.hold.cause == causeUnknown && v.site.areMostlyCleared(h.suspected()): // a bucket may have a token for the canary request
		series := h.suspected()
		v.setHold(h, causeAddress, decision.Because("most of the refused URLs have worked since"))
		return Verdict{Confirmed: v.site.confirmAll(series, workedLater)}
	case !v.mayCheck(a), !h.hold.tested.IsZero() && c.sent.After(c.lastPage): // a further canary request would say no more than the last
		return v.applyCause(h, l, a, classify.None, now)
	case now.Before(c.misleading):
		return v.applyCause(h, l, a, a.Kind, now)
	case now.Sub(c.sent) >= checkTime:
		c.sent = now
		h.hold.undecided = now.Add(checkTime) // its client may die
		v.checks = h.hold
		return Verdict{Held: true, Check: v.canaryFor(h.hold, a)}
	case h.hold.cause != causeUnknown, c.refused:
		return v.applyCause(h, l, a, a.Kind, now)
	case c.served.After(h.hold.started) && !v.hadNoPause(h.hold, a):
		return v.applyCause(h, l, a, classify.Served, now)
	}
	return Verdict{Held: true}
}

// hadNoPause reports whether a request with a 429 was getting its lease when a hold began whose cause is still sought. A limit refuses it like a bad
// URL, and may have a token for the canary request. Only with a 429 would that mistake make URLs wait. TestQuickstartDoesNotStall of
// internal/tests/yield fails without it.
func (v *Visit) hadNoPause(h *hold, a Answer) bool {
	return a.isTooMany() && h.cause == causeUnknown && v.turnOf != h
}

// mayCheck reports whether a canary request is worth sending for a refusal. It is not if a key must wait whatever the answer is.
func (v *Visit) mayCheck(a Answer) bool {
	return !a.NoCanary && !a.Fallback && !v.endangersKey(a)
}

// endangersKey reports whether an answer is a 429 that asks a key to wait. Sites revoke keys that do not.
func (v *Visit) endangersKey(a Answer) bool { return v.Keys != "" && a.isTooMany() && a.RetryAfter > 0 }

// canaryFor chooses the canary request for a refusal. Many servers deny directories, so only the root can explain a denial.
// TestCachedRootHidesNoOutageOfASection in package route fails without it.
func (v *Visit) canaryFor(h *hold, a Answer) Canary {
	if !a.Kind.Denies() && !h.afterPause && slices.ContainsFunc(v.site.pages, func(p page) bool { return p.path == v.path }) {
		return Section
	}
	return Root
}

// Checked takes the answer to Verdict.Check, which is None if the request could not be sent. Its verdict replaces that of
// [Visit.Weigh].
func (v *Visit) Checked(a Answer, canary classify.Kind) (verdict Verdict) {
	now := v.lock()
	defer v.unlock()
	canary = v.site.canary.noteAnswer(v.host, a.Kind, canary, now)
	v.address(a.Proxy, now).refusedCanary = canary == a.Kind
	checked := v.checks
	v.checks = nil
	if checked != nil {
		checked.undecided = time.Time{}
	}
	switch h, l := v.holding(); {
	case h == nil:
	case h.hold != checked, canary.Succeeded() && v.hadNoPause(checked, a): // the request has not passed this hold, or not in its turn
		verdict.Held = true
	default:
		verdict = v.applyCause(h, l, a, canary, now)
	}
	verdict.Compared = v.decides(a, now)
	return verdict
}

// applyCause finds the cause of a hold after the refusal of a request that has passed it, and ends or continues the hold. canary is as in check.
func (v *Visit) applyCause(h *subject, l level, a Answer, canary classify.Kind, now time.Time) Verdict {
	s, series := v.site, v.seriesOf(h, l, a, now)
	c := check{Kind: a.Kind, Addresses: countAddresses(series), OthersServed: l == ofCaller && s.served > h.hold.since, Canary: canary}
	mayBeOfLogin := canary.Succeeded() && v.Credentials && a.isTooMany() && !h.hold.afterPause // which the canary request has not had
	if mayBeOfLogin || (canary == classify.Forbidden && s.canary.reliable != v.host) {
		c.Canary = classify.None
	}
	if c.Canary == classify.None && h.hold.cause == causeSite {
		c.Canary = a.Kind // as the canary request was, or would be
	}
	switch cause := c.cause(); cause {
	case causeURLs:
		return v.blameURLs(h, c, a, now)
	case causeAddress:
		v.setHold(h, cause, describe(series, ", so only that address waits"))
		return Verdict{Confirmed: s.confirm(series)}
	default:
		v.setHold(h, cause, describe(series, ", "+c.evidence(a, canary)))
		v.planTest(h.hold, a, now)
		v.searchLongList(h.hold, a, now)
		return Verdict{Held: true, Confirmed: v.continueHold(h.hold, series, a, now)}
	}
}

// seriesOf returns the refusals whose cause is sought. A session may have moved from one banned address to another. If that is refused a canary
// request, which has no login, the refusals at the earlier ones do not speak against the session. TestRefusedSessions of internal/tests/yield has
// both cases.
func (v *Visit) seriesOf(h *subject, l level, a Answer, now time.Time) []*refusal {
	at := v.address(a.Proxy, now)
	if !v.Session || l != ofCaller || !at.refusedCanary || v.site.served <= h.hold.since {
		return h.suspected()
	}
	return slices.DeleteFunc(slices.Clone(h.suspected()), func(r *refusal) bool { return r.address != at })
}

// planTest sets when new URLs begin to test a hold whose cause is only inferred. Each test costs a page if the site does limit, so the time
// depends on what it has shown before. The crawl TestStalls/throttled-section fails without it.
func (v *Visit) planTest(h *hold, a Answer, now time.Time) {
	switch s := v.site; {
	case s.canary.showsOutage(now), a.RetryAfter > 0 && !v.isInferred(a):
		h.tested = time.Time{}
	case !h.tested.IsZero():
	case s.waitHelped:
		h.tested = h.started.Add(HopelessAfter)
	case s.badURLs:
		h.tested = h.started
	default:
		h.tested = h.started.Add(testedAfter)
	}
}

// blameURLs ends a hold whose refusals seem due to their URLs, unless the site is due a pause.
func (v *Visit) blameURLs(h *subject, c check, a Answer, now time.Time) Verdict {
	s, held := v.site, false
	switch pause := s.canary.pause(c.Canary, v.Credentials, now); {
	case h.hold.cause == causeSite: // the outage is over, and a new series needs a new check
		h.served = h.attempts
	case pause > 0 && s.served <= h.hold.since:
		why := describe(h.suspected(), ", and some sites refuse until the requests stop")
		s.log.Change(h.hold.state(), "pause extended", why)
		s.log.Act(decision.Paused, why)
		s.canary.pauseEnd = now.Add(pause)
		h.hold.next = s.canary.pauseEnd
		h.hold.searches = maxSearches
		h.hold.undecided = s.canary.pauseEnd
		return Verdict{Held: true}
	default:
		held = v.isBelievable(a) && s.served <= h.hold.since && s.pauseLimited(h.suspected(), now)
		h.excused = now.Add(checkTime)
		for _, r := range h.suspected() {
			s.blameURL(r)
		}
	}
	v.address(a.Proxy, now).reported = false
	v.setHold(h, causeURLs, decision.Because("after %v, %s", now.Sub(h.hold.started), c.reasonToResume()))
	return Verdict{Held: held}
}

// continueHold applies a series that goes on, and returns its reports. An API that limits a key refuses it at every address, so the caller obeys
// the Retry-After of a 429 if a key may have earned it, and otherwise the address does. That of a 503 is only the site's guess, unless the pace
// is fixed. A long one is tested like the hold itself. TestRetryAfter fails without it.
func (v *Visit) continueHold(h *hold, series []*refusal, a Answer, now time.Time) []Refusal {
	ofKey := h.cause == causeCaller || v.Credentials && countAddresses(series) > 1
	if a.RetryAfter > 0 && (ofKey || a.Overloaded()) && v.mustObeyRetryAfter(a, series) {
		v.obey(h, askedUntil(series, a, now), a, now)
	}
	if h.cause == causeCaller || h.isTested(now) || ofKey && (a.Pacing.Fixed || v.Keys != "" && !a.Overloaded()) { // a spent key must not take a proxy from other callers
		return nil
	}
	return v.site.confirmOutage(series, ofKey)
}

// obey makes a hold last until the end of a Retry-After, unless it is only inferred that this holds for other URLs.
func (v *Visit) obey(h *hold, until time.Time, a Answer, now time.Time) {
	switch {
	case until.Sub(now) <= limit.LongRetryAfter || !v.isInferred(a):
		h.asked = until
	case h.tested.After(now): // the refused URLs have nothing to wait for
		h.tested = now
	}
}

// isInferred reports whether the Retry-After of an answer needs a test before it holds for other URLs.
func (v *Visit) isInferred(a Answer) bool {
	return a.RetryAfter > limit.LongRetryAfter && !a.Pacing.Fixed && a.Spent.Limit == 0 && !v.endangersKey(a)
}

// mustObeyRetryAfter reports whether the Retry-After of an answer holds for the whole caller, and is neither that of its URL nor a guess. Bad
// URLs gather at the front of a crawl that retries them, so a URL that the series has had before shows nothing. TestRetryAfter fails without it.
func (v *Visit) mustObeyRetryAfter(a Answer, series []*refusal) bool {
	counts := countByURL(series)
	repeated := counts[v.url] > 1 || slices.ContainsFunc(series, func(r *refusal) bool { return r.url == v.url && r.repeated })
	return len(counts) > 1 && (a.Pacing.Fixed || !a.Overloaded() && !repeated)
}

// askedUntil returns the earliest end of the Retry-After of an answer and of the latest like it. A later one may be that of a URL.
// TestRetryAfter fails without it.
func askedUntil(series []*refusal, a Answer, now time.Time) time.Time {
	earliest := now.Add(min(a.RetryAfter, a.maxWait()))
	for _, r := range series {
		if until := r.at.Add(r.RetryAfter); r.Kind == a.Kind && until.Before(earliest) && now.Sub(r.at) < checkTime {
			earliest = until
		}
	}
	return earliest
}

// endHoldAfterPage ends the hold that a page has passed. If the page was refused before, the pause has helped, as it does at a rate limit. That
// confirms the series, unless most of it has another answer. TestClusters fails without it.
func (v *Visit) endHoldAfterPage(a Answer, cleared []*refusal) []Refusal {
	h, l := v.passed(a)
	if h == nil {
		return nil
	}
	s, series, cause := v.site, h.suspected(), h.hold.cause
	v.reopen(h, l)
	alike := sampleOf(series, ofSite, func(r *refusal) bool {
		return slices.ContainsFunc(cleared, func(own *refusal) bool { return own.Kind == r.Kind })
	})
	if 2*alike.Refusals < len(series) || cause != causeUnknown || len(series) == 0 || s.isOfPart(series) {
		return nil
	}
	return s.confirmAll(series, workedLater)
}

// reopen ends a hold because of a page. The end of the site's hold also ends those of its callers.
func (v *Visit) reopen(h *subject, l level) {
	v.setHold(h, causeGone, decision.Because("a page arrived after %v", time.Since(h.hold.started)))
	if l == ofSite {
		v.site.reopened = v.site.attempts
	}
}

// reviewCanary applies a page to what is known about canary requests. Some sites serve them from a cache during an outage, and others always
// deny them. TestBadURLs fails without it.
func (v *Visit) reviewCanary(cleared []*refusal, now time.Time) {
	endsGap := v.site.canary.notePage(v.host, v.home, cleared, now)
	if h, _ := v.holding(); h == nil && endsGap {
		v.site.dismissSeries(len(cleared) > 0)
	}
}
