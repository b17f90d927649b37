package pace

import (
	"math"
	"time"
)

const (
	// The bounds of an interval. A shorter one is none.
	minInterval, maxInterval = time.Millisecond, 10 * time.Minute

	// The first refusal usually ends a burst, so it says little about the limit. It lengthens the interval as if burstPages had been
	// beyond the limit, by firstSlowdown at most.
	burstPages, firstSlowdown, firstInterval = 10, 2.5, time.Second
	// A later one lengthens the interval by a factor between these; the fewer pages came before it, the more.
	minSlowdown, maxSlowdown = 1.1, 2
	// widest bounds the ratio of start and edge. The mean over a block is sure to be allowed, but may be far below a limit with a penalty.
	widest, widestAfterBlock = 4, 256

	// A first block after fewer than fewPages shows no edge: the requests that have caused it may have come at once, and gone unreported.
	fewPages = 3

	// A horizon has room for pagesPerHorizon pages or lasts amplePages, and for blocksPerHorizon of the target's blocks.
	minHorizon, maxHorizon      = 20 * time.Second, time.Hour
	pagesPerHorizon, amplePages = 24, 150 * time.Second
	blocksPerHorizon            = 8
	// patience is how many times longer than the last approach the next one takes, if start and edge are within narrow.
	patience, narrow = 3, 1.2
	// alike is the ratio within which two intervals count as the same pace.
	alike = 1.3
)

// learner is the interval of one address. Its methods are pure. The zero value has no interval.
//
// The interval falls from a safe start to the edge at which the target has refused, and then ever faster, in case the limit has
// gone. Each refusal narrows the range and lengthens the approach, because sites count refusals.
type learner struct {
	start, edge time.Duration
	horizon     time.Duration // the progress at which the interval is the edge
	progress    time.Duration // of successful crawling since the start
}

func (l learner) interval() time.Duration {
	if l.start == 0 {
		return 0
	}
	span, left := ratio(l.start, l.edge), 1-ratio(l.progress, l.horizon)
	if left >= 0 {
		return scale(l.edge, math.Pow(span, left))
	}
	return scale(l.edge, math.Pow(max(span, alike), left*(math.Sqrt(-left)+left*left)))
}

// served returns the learner after a time of successful crawling. It ends far below the configured interval.
func (l learner) served(progress, configured time.Duration) learner {
	if l.progress += progress; l.interval() < max(configured/2, minInterval) {
		return learner{}
	}
	return l
}

// evidence is what a refusal has shown about an address.
type evidence struct {
	at        time.Duration // the interval of its last requests
	sustained time.Duration // the mean interval that the target has accepted
	pages     int           // since the previous refusal
	block     time.Duration // what a refusal costs
	emptied   bool          // the mean is from one refusal to the next: a token bucket allows exactly that
	whole     bool          // the mean includes a block: a quota allows exactly that
}

// refused returns the learner after a refusal.
func (l learner) refused(e evidence) learner {
	slowdown := min(max(1+1.5/float64(max(e.pages, 1)), minSlowdown), maxSlowdown)
	start := max(e.sustained, scale(e.at, slowdown), 2*minInterval)
	if l.start == 0 && !e.whole {
		start = max(start, scale(e.at, min(1+burstPages/float64(max(e.pages, 1)), firstSlowdown)), firstInterval)
	}
	edge := e.at
	if e.emptied {
		least := scale(e.sustained, float64(e.pages)/float64(e.pages+1)/margin) // the refusal has left a part of a token
		edge = max(edge, min(least, time.Duration(math.Sqrt(float64(e.at)*float64(e.sustained)))))
	}
	next := learner{start: min(start, maxInterval)}
	lowest := next.start / widest
	if e.whole {
		lowest = next.start / widestAfterBlock
		if l.start == 0 && e.pages < fewPages {
			edge = lowest
		}
	}
	next.edge = min(max(edge, lowest), scale(next.start, 1/minSlowdown))
	next.horizon = min(max(l.horizonFor(next), blocksPerHorizon*e.block), maxHorizon)
	return next
}

// horizonFor returns the time that the next approach should take. A wide range is left quickly.
func (l learner) horizonFor(next learner) time.Duration {
	weight := min(1, math.Log(narrow)/math.Log(ratio(next.start, next.edge)))
	last := max(patience*l.progress, l.horizon/2)
	if next.start < scale(l.start, alike) && l.start < scale(next.start, alike) {
		last = max(last, min(patience*l.horizon, 3*l.horizon/2+patience*l.progress))
	}
	return max(scale(last, weight*weight), min(pagesPerHorizon*next.start, amplePages), minHorizon)
}

// hurried returns a learner that leaves its interval behind within a minute.
func (l learner) hurried() learner {
	return learner{start: l.interval(), edge: l.interval() / widest, horizon: minHorizon}
}

func scale(d time.Duration, by float64) time.Duration { return time.Duration(float64(d) * by) }
func ratio(a, b time.Duration) float64                { return float64(a) / float64(b) }
