package pace

import (
	"time"

	"github.com/proxyfleet/fleet/internal/decision"
)

const (
	// manyRelapses show that a slowdown has not helped.
	manyRelapses = 8
	// calmPages in a row end a series of relapses. The number doubles with each slowdown that is undone.
	calmPages = 12
)

// futility decides whether the slowdowns of a site have been in vain, in the two cases that package blame cannot see: for clients that compare
// no refusals, and after errors that have ended by themselves.
type futility struct {
	noise
	relapses relapses
}

// relapses recognises a backend that fails a share of its requests for a while. Its 503s go on after each slowdown, so the
// slowdowns are undone when the errors stop.
type relapses struct {
	count  int
	calm   int // pages since the last refusal
	undone int
}

// refuse takes a refusal. The first ones of a crawl come before any slowdown, and so are no relapses. A series without a page counts
// once, because all addresses of an even rotation reach a limit together.
func (n *relapses) refuse(a *address, r Refusal, inSeries bool) {
	n.calm = 0
	slowed := (a.interval() > 0 && a.blocks > 0) || n.undone > 0
	if r.Kind == Unavailable && slowed && !inSeries {
		n.count++
	}
}

// undoIfFutile takes a page, and undoes the slowdowns if it ends a series of relapses at a target that does not ban. A failing
// backend answers 503 at any pace, until it is repaired.
//
// TestSlowdownsEndWithTheErrorsOfABackend fails without this.
func (s *site) undoIfFutile(now time.Time) {
	n := &s.futility.relapses
	n.calm++
	if n.calm != calmPages<<n.undone {
		return
	}
	if n.count >= manyRelapses && s.tolerant {
		n.undone++
		s.unlearn(decision.Because("503s went on after %d slowdowns and have now ended, as when a backend fails", n.count), now)
	}
	n.count /= 2
}

// excuseNoise marks the block of an address as explained if it is noise. The address then leaves its pace behind.
func (s *site) excuseNoise(a *address, v Attempt) {
	s.futility.weigh(a, v.Sent)
	if s.futility.excuses(a) {
		a.block.explained, a.block.next = true, a.learner.hurried()
	}
}
