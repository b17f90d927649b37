package blame

import (
	"slices"
	"time"
)

const (
	// A caller is alone at a target after so many successes in a row, or so long after the last one of another caller.
	aloneAfter, aloneTime = 8, time.Minute
	// sameTime is the time within which the refusals of two callers are taken to have one cause.
	sameTime = 5 * time.Second
	// An account counts as one that changes its details when its new callers outnumber its known ones by so many.
	changingAfter = 8
	// So many different URLs that fail in a row show that the URL is not the cause. The second number is for a target that has
	// forbidden single pages.
	urlSeries, longURLSeries = 4, 8
	// A target guards single pages for guardedTime after a request got guardedAfter challenges while no other URL failed, unless
	// a challenged request has got its page within urlMemory.
	guardedAfter, guardedTime = 3, 5 * time.Minute
)

// audience is what a target has done to its callers together.
type audience struct {
	sent, noted uint64   // the latest ticks at which a success has begun, and has ended
	failed      []digest // URLs since then
	forbidden   bool     // one of these was forbidden
	private     bool     // single URLs were forbidden between successes
	guardedAt   time.Time
	passedAt    time.Time // when a challenged request last got its page

	last              digest // the caller of the last success
	run               int    // its successes in a row
	lastAt, earlierAt time.Time

	troubled   digest // the last caller that was served, and then got a refusal that an expired login does not explain
	troubledAt time.Time
}

func (u *audience) serve(caller, url digest, sent, tick uint64, now time.Time) {
	if u.forbidden && !u.manyURLs() && !slices.Contains(u.failed, url) {
		u.private = true
	}
	u.failed, u.forbidden, u.noted = nil, false, tick
	if u.last != caller {
		u.last, u.run, u.earlierAt = caller, 0, u.lastAt
	}
	u.run, u.lastAt, u.sent = u.run+1, now, max(u.sent, sent)
}

// refuse adds the URL of an attempt to those that have failed in a row, unless a success came in between: with many requests under
// way, failures that are answered fast follow each other by chance.
func (u *audience) refuse(a Attempt, url digest) {
	if a.Sent > u.noted || a.Late && a.Sent > u.sent {
		u.failed, u.forbidden = withLast(u.failed, url, longURLSeries), u.forbidden || a.Evidence == Forbidden
	}
}

// manyURLs reports whether so many URLs have failed in a row that they are not the cause.
func (u *audience) manyURLs() bool {
	return len(u.failed) >= longURLSeries || len(u.failed) >= urlSeries && !u.private
}

// guards notes how often a request has been challenged, and reports whether the target challenges every request for certain pages.
func (u *audience) guards(url digest, challenges int, now time.Time) bool {
	switch {
	case u.manyURLs(), now.Sub(u.passedAt) < urlMemory:
		u.guardedAt = time.Time{}
	case challenges >= guardedAfter && len(without(u.failed, url)) == 0:
		u.guardedAt = now
	}
	return now.Sub(u.guardedAt) < guardedTime
}

// alone reports whether no other caller would notice a slower pace.
func (u *audience) alone(caller digest, now time.Time) bool {
	if u.last != caller {
		return now.Sub(u.lastAt) > aloneTime
	}
	return u.run >= aloneAfter || now.Sub(u.earlierAt) > aloneTime
}

// trouble notes the beginning of such refusals for a caller, and reports whether another has just had the same.
func (u *audience) trouble(caller digest, now time.Time) bool {
	shared := u.troubled != caller && now.Sub(u.troubledAt) < sameTime
	u.troubled, u.troubledAt = caller, now
	return shared
}
