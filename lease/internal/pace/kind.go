package pace

import "time"

// RefusalKind is the way in which a target refuses.
type RefusalKind int

// The kinds of refusal.
const (
	TooMany     RefusalKind = iota // status 429
	Unavailable                    // status 503
	Silent                         // a reset, or no answer in time
	Denied                         // status 403 or a block page
	kindCount
)

// answerName names the answer for people. Clients report various statuses as TooMany.
func (r Refusal) answerName() string {
	switch {
	case r.Limit > 0:
		return "a refusal that suggests a spent quota"
	case r.RetryAfter > 0:
		return "a refusal with a Retry-After"
	}
	return [...]string{"a refusal", "503", "no answer", "403, 451 or a block page"}[r.Kind]
}

// refusalKinds has the time at which a limit of a target has last given each answer. An unrelated refusal belongs to another event, and
// says nothing about the pace: where a limit answers with 429, any other status may be a restart, and anywhere silence may be a pause
// of the proxy. It shows a limit only if it follows the load, and so comes again soon, or if the status lasts while others are served.
type refusalKinds [kindCount]time.Time

// isUnrelated reports whether a refusal is of another kind than those of the limits. mayBePause is the result of site.mayBePause.
//
// TestOtherAnswersDoNotSlowALimitOf429 and TestAPauseOfAProxyTeachesNoPace fail without this.
func (n *refusalKinds) isUnrelated(kind RefusalKind, mayBePause bool, now time.Time) bool {
	switch {
	case kind == TooMany, now.Sub(n[kind]) <= banMemory:
		return false
	case kind == Silent:
		return mayBePause
	}
	return !n[TooMany].IsZero()
}

// beginBlock takes the first refusal of a block. A site with a second limit refuses an address again within a few pages, in the
// same way. One that limits by silence does so before the address has been served for much longer than it was silent.
func (n *refusalKinds) beginBlock(a *address, kind RefusalKind, unrelated bool, now time.Time) {
	soon := a.cycle.pages < lonePages || (kind == Silent && now.Before(a.relapsesUntil))
	a.block.unrelated = unrelated && !(a.kind == kind && soon)
	a.kind = kind
	if !a.block.unrelated {
		n[kind] = now
	}
}

// endBlock takes the length of a block that a page has ended. A second limit may show as one long block of an address.
func (n *refusalKinds) endBlock(a *address, length time.Duration, now time.Time) {
	a.relapsesUntil = now.Add(pauseFactor * max(length, minBlock))
	if a.block.unrelated && a.kind != Silent && length >= banAfter {
		n[a.kind] = now
	}
}
