package blame

import (
	"slices"
	"time"

	"github.com/proxyfleet/fleet/internal/decision"
)

// believedAfter is how many 429s of one URL earn it a pause. With the default retries, the last of them would lose the page.
const believedAfter = 4

// limitWait is the length of that pause. It outlasts a window of 10 seconds.
const limitWait = 12 * time.Second

// belief gives the pages that get only 429s a pause, before their URLs are blamed. All addresses may reach a slow limit together, and a canary
// request may miss a limit on one route, or on the pages that a cache lacks. It is no hold: the workers of other URLs go on. The tests of
// slowlimit_test.go in internal/tests/yield fail without it.
type belief struct {
	began, until time.Time // the latest pause
	next         time.Time // when a URL that has waited may be tried
	since        int       // the number of the last attempt at the site before it, or 0 if pages were arriving
	state        beliefState
}

// beliefState keeps a site whose URLs always answer 429 from a second pause.
type beliefState int

const (
	believing beliefState = iota
	// awaiting holds from the start of a pause, because the clients may not wait for its end, until a URL that has waited has its answer.
	awaiting
	refuted // such a URL was refused after the pause
)

func (b beliefState) String() string {
	return [...]string{"no URL waits", "URLs wait", "wait failed"}[b]
}

// setBelief is the only function that changes the state of the belief.
func (s *site) setBelief(to beliefState, why decision.Reason, now time.Time) {
	s.log.Change(s.belief.state.String(), to.String(), why)
	switch to {
	case believing:
		s.belief = belief{}
	case awaiting:
		s.log.Act(decision.Paused, why.For("only the refused URLs, for about %v", limitWait))
		s.belief = belief{began: now, until: now.Add(limitWait), next: now.Add(limitWait), since: s.attempts, state: awaiting}
	case refuted:
		s.belief.state = refuted
	}
}

// isBelievable reports whether an answer is a 429 that is worth a pause. A Retry-After, a key and a fixed pace have rules of their own.
func (v *Visit) isBelievable(a Answer) bool {
	return a.isTooMany() && a.RetryAfter == 0 && v.Keys == "" && !a.Pacing.Fixed && !a.Final && !a.NoCanary
}

// pauseLimited begins a pause for the URLs of some refusals, and reports whether it did.
func (s *site) pauseLimited(refusals []*refusal, now time.Time) bool {
	if s.belief.state != believing {
		return false
	}
	s.setBelief(awaiting, describe(refusals, ", which may be a rate limit"), now)
	for _, r := range refusals {
		if r.isBelievable() {
			r.wait = waiting
		}
	}
	return true
}

// believe takes a refusal outside of a hold, and reports whether its request waits. attempts are those of the request, because many may
// poll one URL. Any URL joins a pause that has begun without pages, until the site serves one.
func (s *site) believe(r *refusal, attempts int, now time.Time) bool {
	if !r.isBelievable() {
		return false
	}
	own := slices.DeleteFunc(slices.Clone(s.refusals), func(other *refusal) bool { return other.url != r.url || !other.isBelievable() || other.isCleared() })
	due, withoutPages := s.earnsPause(own, attempts)
	if now.Before(s.belief.until) && !s.needsNoPause() {
		if due || s.served <= s.belief.since {
			r.wait = waiting
		}
		return r.wait == waiting
	}
	began := due && s.pauseLimited(own, now)
	if began && !withoutPages {
		s.belief.since = 0
		s.belief.until = now.Add(limitWait * 4 / 3) // other requests may take the token of the first URL that returns
	}
	return began
}

// earnsPause reports whether the 429s of one URL earn it a pause, and whether no page has arrived beside the latest. Beside pages, the site must
// have served other URLs after their 429s.
func (s *site) earnsPause(own []*refusal, attempts int) (due, withoutPages bool) {
	unreported := len(own) - sampleOf(own, ofSite, (*refusal).isReported).Refusals // the others use up no retry
	if min(unreported, attempts) < believedAfter {
		return false, false
	}
	withoutPages = own[len(own)-2].number[ofSite] > s.served
	return withoutPages || s.badURLs && s.totals.cleared[own[0].Kind] > 0, withoutPages
}

// hasWaited reports whether a URL was given a pause, and has not been served since.
func (s *site) hasWaited(url digest) bool {
	return slices.ContainsFunc(s.refusals, func(r *refusal) bool { return r.url == url && r.wait == waiting && !r.isCleared() })
}

// pauseLeft returns how long the retry of a URL must still wait. After the pause they pass one by one, until the first answer shows whether it
// has helped. A bucket would otherwise refuse most of them again.
func (s *site) pauseLeft(url digest, now time.Time) time.Duration {
	b := &s.belief
	if b.state != awaiting || !s.hasWaited(url) || s.needsNoPause() {
		return 0
	}
	left := max(b.next.Sub(now), 0)
	if left == 0 {
		b.next = now.Add(firstHold)
	}
	return left
}

// needsNoPause reports whether a limit was confirmed since the pause began, so that the pace takes its place.
func (s *site) needsNoPause() bool {
	return s.slowdown.confirmedAt.After(s.belief.began)
}

// refutes reports whether a refusal is the first to show that the pause has not helped.
func (s *site) refutes(r *refusal, now time.Time) bool {
	b := &s.belief
	first := b.state == awaiting && r.isBelievable() && !now.Before(b.until) && s.hasWaited(r.url)
	if first {
		s.setBelief(refuted, decision.Because("a URL got 429 again after waiting for %v", limitWait), now)
	}
	return first
}

// outlastsPause reports whether the window of a limit may explain the series that a pause has not ended. A few workers bring too few URLs for a hold,
// so it is enough that the site has served far more before.
func (s *site) outlastsPause() bool {
	return s.served <= s.belief.since && len(s.pages) > 2*len(countByURL(s.series(ofSite)))
}

// endPause takes the earlier refusals of a page's URL. If that has waited, the pause has helped, which confirms the refusals of all that have.
// Those of a single URL may be chance, and are left to the comparisons.
func (s *site) endPause(cleared []*refusal, now time.Time) []Refusal {
	waits := func(r *refusal) bool { return r.wait == waiting }
	if !slices.ContainsFunc(cleared, waits) {
		return nil
	}
	s.setBelief(believing, decision.Because("a URL that had waited after its 429s was served"), now)
	var waited []*refusal
	for _, r := range s.refusals {
		if r.wait == waiting {
			waited = append(waited, r)
			r.wait = mayWait
			r.judgeURL(urlUnknown)
		}
	}
	s.reviewBadURLs()
	if len(countByURL(waited)) == 1 || s.isOfPart(waited) {
		return nil
	}
	return s.confirmAll(waited, workedLater)
}

// isAmongLimited reports whether a URL is refused again while others get 429 and are then served. A limit that is not confirmed yet would use up
// its retries.
func (s *site) isAmongLimited(r *refusal) bool {
	if !r.isBelievable() || !r.repeated || s.badURLs {
		return false
	}
	first := slices.IndexFunc(s.refusals, func(own *refusal) bool { return own.url == r.url && !own.isCleared() })
	return first >= 0 && slices.ContainsFunc(s.refusals[first:], func(other *refusal) bool { return other.isBelievable() && other.isCleared() })
}

// isInBurst reports whether a 429 belongs to a burst of which the site refuses most, and whose retries have not yet been in vain. That has more
// refusals than a site remembers, and a bucket may serve its canary request. TestMirrorOnABusyMachine of internal/tests/yield fails without it.
func (s *site) isInBurst(r *refusal) bool {
	if !r.isBelievable() || s.served == 0 || s.debts.budget(r.Kind, s.attempts, false) != Ample {
		return false
	}
	latest := s.since(s.attempts-maxRefusals, ofSite)
	return len(countByURL(latest)) > fewRefusals && s.totals.cleared[r.Kind] > 0
}
