package blame

import (
	"slices"
	"time"
)

// believedAfter is how many 429s of one URL earn it a pause. With the default retries, the last of them would lose the page.
const believedAfter = 4

// belief gives the pages that get only 429s a pause, before their URLs are blamed. All addresses may reach a slow limit together, and a canary
// request may miss a limit on one route. It is no hold: the requests for other URLs go on. The tests of slowlimit_test.go in
// internal/tests/yield fail without it.
type belief struct {
	until time.Time // the end of the latest pause
	next  time.Time // when a URL that has waited may be tried
	since int       // the number of the last attempt at the site before it
	// spent keeps a site whose URLs always answer 429 from a second pause. It holds from the start of one, because the clients may not wait for
	// its end, until a URL that has waited is served.
	spent   bool
	refuted bool // such a URL was refused after the pause
}

// isBelievable reports whether an answer is a 429 that is worth a pause. A Retry-After, a key and a fixed pace have rules of their own.
func (v *Visit) isBelievable(a Answer) bool {
	return a.isTooMany() && a.RetryAfter == 0 && v.Keys == "" && !a.Pacing.Fixed && !a.Final && !a.NoCanary
}

// pauseLimited begins a pause for the URLs of some refusals, and reports whether it did.
func (s *site) pauseLimited(refusals []*refusal, now time.Time) bool {
	if s.belief.spent {
		return false
	}
	s.belief = belief{until: now.Add(minPause), next: now.Add(minPause), since: s.attempts, spent: true}
	for _, r := range refusals {
		r.waits = r.believable
	}
	return true
}

// believe takes a refusal outside of a hold, and reports whether its request waits. Any URL joins a pause until the site serves a page.
// attempts are those of the request, because many may poll one URL.
func (s *site) believe(r *refusal, attempts int, now time.Time) bool {
	if !r.believable {
		return false
	}
	own := slices.DeleteFunc(slices.Clone(s.refusals), func(other *refusal) bool { return other.url != r.url || !other.believable || other.cleared })
	due := min(len(own), attempts) >= believedAfter && own[len(own)-2].number[ofSite] > s.served
	if now.Before(s.belief.until) && !s.needsNoPause() {
		r.waits = due || s.served <= s.belief.since
		return r.waits
	}
	return due && s.pauseLimited(own, now)
}

// hasWaited reports whether a URL was given a pause, and has not been served since.
func (s *site) hasWaited(url digest) bool {
	return slices.ContainsFunc(s.refusals, func(r *refusal) bool { return r.url == url && r.waits && !r.cleared })
}

// pauseLeft returns how long the retry of a URL must still wait. After the pause they pass one by one, until the first answer shows whether it
// has helped. A bucket would otherwise refuse most of them again.
func (s *site) pauseLeft(url digest, now time.Time) time.Duration {
	b := &s.belief
	if !b.spent || b.refuted || !s.hasWaited(url) || s.needsNoPause() {
		return 0
	}
	left := max(b.next.Sub(now), 0)
	if left == 0 {
		b.next = now.Add(firstHold)
	}
	return left
}

// needsNoPause reports whether a limit was confirmed since the pause began, so that the pace takes its place, or whether the site has served so
// many other URLs that waiting only keeps workers from more.
func (s *site) needsNoPause() bool {
	const pages = maxPages / 4
	return s.confirmedAt.After(s.belief.until.Add(-minPause)) || (len(s.pages) >= pages && s.pages[len(s.pages)-pages].number > s.belief.since)
}

// refutes reports whether a refusal is the first to show that the pause has not helped.
func (s *site) refutes(r *refusal, now time.Time) bool {
	b := &s.belief
	first := b.spent && !b.refuted && r.believable && !now.Before(b.until) && s.hasWaited(r.url)
	b.refuted = b.refuted || first
	return first
}

// outlastsPause reports whether the window of a limit may explain the series that a pause has not ended. A few workers bring too few URLs for a hold,
// so it is enough that the site has served far more before.
func (s *site) outlastsPause() bool {
	return s.served <= s.belief.since && len(s.pages) > 2*len(countByURL(s.series(ofSite)))
}

// endPause takes the earlier refusals of a page's URL. If that has waited, the pause has helped, which confirms the refusals of all that have.
// Those of a single URL may be chance, and are left to the comparisons.
func (s *site) endPause(cleared []*refusal) []Refusal {
	waits := func(r *refusal) bool { return r.waits }
	if !slices.ContainsFunc(cleared, waits) {
		return nil
	}
	s.belief = belief{}
	var waited []*refusal
	for _, r := range s.refusals {
		if r.waits {
			waited = append(waited, r)
			r.waits = false
			r.ofURL = false
		}
	}
	s.reviewBadURLs()
	if len(countByURL(waited)) == 1 || s.isOfPart(waited) {
		return nil
	}
	return s.confirmAll(waited)
}

// isAmongLimited reports whether a URL is refused again while others get 429 and are then served. A limit that is not confirmed yet would use up
// its retries.
func (s *site) isAmongLimited(r *refusal) bool {
	if !r.believable || !r.repeated || s.badURLs {
		return false
	}
	first := slices.IndexFunc(s.refusals, func(own *refusal) bool { return own.url == r.url && !own.cleared })
	return first >= 0 && slices.ContainsFunc(s.refusals[first:], func(other *refusal) bool { return other.believable && other.cleared })
}
