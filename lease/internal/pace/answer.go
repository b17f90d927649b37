package pace

import "time"

// Answer is the way in which a target refuses.
type Answer int

// The answers.
const (
	TooMany     Answer = iota // status 429
	Unavailable               // status 503
	Silent                    // a reset, or no answer in time
	Denied                    // status 403 or a block page
	answerCount
)

// answers has the time at which a limit of a target has last given each answer. Where a limit answers with 429, any other status is
// stray: it belongs to another event, such as a restart, and says nothing about the pace. It shows a second limit only if an address
// gets it again within a few pages, or for a long block while others are served. Silence has no status, and may be a slow 429.
type answers [answerCount]time.Time

func (n *answers) isStray(answer Answer, now time.Time) bool {
	otherStatus := answer == Unavailable || answer == Denied
	return otherStatus && !n[TooMany].IsZero() && now.Sub(n[answer]) > banMemory
}

// beginBlock takes the first refusal of a block.
func (n *answers) beginBlock(a *address, answer Answer, now time.Time) {
	again := a.answer == answer && a.cycle.pages < lonePages
	a.answer = answer
	a.block.stray = !again && n.isStray(answer, now)
	if !a.block.stray {
		n[answer] = now
	}
}

// endBlock takes the length of a block that a page has ended.
func (n *answers) endBlock(a *address, length time.Duration, now time.Time) {
	if a.block.stray && length >= banAfter {
		n[a.answer] = now
	}
}
