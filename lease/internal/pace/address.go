package pace

import (
	"cmp"
	"time"
)

const (
	// meanJitter is the factor by which the store lengthens an interval on average.
	meanJitter = 1.05
	// margin keeps an address a little slower than the target has accepted.
	margin = 1.04
	// The accepted interval is averaged over twice the pages of a burst, which the target evidently remembers, within these bounds.
	minMemory, maxMemory = 4, 24
	// A gap is a pause of the crawl if it is longer than minPause, and than pauseFactor usual ones.
	minPause, pauseFactor = 2 * time.Second, 4
)

// address is what one target has done with one proxy.
type address struct {
	proxy, exit string
	learner     learner
	rate        float64   // its part of site.rate
	zeal        float64   // the share of time that counts as progress; it differs, so that addresses reach the edge one by one
	lesson      int       // the number of the last one that it has seen
	credit      int       // how many more lessons it may follow
	served      bool      // it has had a page
	recovered   bool      // from a refusal
	saved       time.Time // when it was last saved, if ever

	sent     time.Time     // of its latest request
	rested   time.Time     // the end of its last rest
	allowed  time.Duration // its interval at its latest page, before any lesson since
	gap      time.Duration // the interval that its recent requests have had, without jitter
	cycle    cycle
	burst    int    // the pages before the first refusal that has slowed it, or 0
	block    *block // nil unless its last answer was a refusal
	doubt    doubt
	standing standing
}

// cycle is the time since an address was last refused.
type cycle struct {
	pages  int
	length time.Duration // of the last weight pages
	weight float64       // how many pages the length stands for; older ones fade
	rest   time.Duration // the part of length that may have been the end of a quota's window
}

// mean returns the interval of the pages before a refusal.
func (c cycle) mean() time.Duration {
	if float64(c.pages) > c.weight { // the length has one gap for each page, and that of the refusal
		return scale(c.length, 1/(c.weight+1))
	}
	return scale(c.length, 1/max(c.weight, 1))
}

func (a *address) addPage() {
	c, memory := &a.cycle, float64(maxMemory)
	if a.burst > 0 {
		memory = min(max(2*float64(a.burst), minMemory), maxMemory)
	}
	if c.pages++; c.pages >= min(a.burst, maxMemory) && c.pages >= lonePages { // a bucket would not have filled so far
		c.length, c.rest = c.length-c.rest, 0
	}
	if c.weight++; c.weight > memory {
		c.length, c.weight = scale(c.length, memory/c.weight), memory
	}
}

// interval returns the interval in force.
func (a *address) interval() time.Duration {
	if a.block != nil {
		return a.block.next.interval()
	}
	return a.learner.interval()
}

// actual returns the interval at which the address is used. It is longer than the one in force if the crawl is slower.
func (a *address) actual() time.Duration { return cmp.Or(a.gap, a.allowed) }

// note records the time of a request, and returns that since the previous one. expected is the gap in an even rotation.
func (a *address) note(sent time.Time, expected time.Duration) time.Duration {
	previous := a.sent
	if sent.After(previous) {
		a.sent = sent
	}
	if previous.IsZero() {
		return 0
	}
	if a.gap > 0 {
		expected = a.gap
	}
	gap := max(a.sent.Sub(previous), 1)
	if longest := max(pauseFactor*max(expected, a.learner.interval()), minPause); gap > longest {
		a.cycle = cycle{pages: a.cycle.pages} // the target has had time to forget
		return longest
	}
	interval := scale(gap, 1/meanJitter) + 1 // that gives this gap
	if a.allowed <= gap && gap < scale(a.allowed, alike) {
		interval = a.allowed
	}
	a.cycle.length += interval
	a.gap = average(a.gap, interval, 3)
	return gap
}

// estimate returns the learner after a refusal. blocked is how long the address is known to have been refused, and usual the
// length of the target's blocks.
func (a *address) estimate(blocked, usual, configured time.Duration) learner {
	e := evidence{at: max(a.actual(), configured), pages: a.cycle.pages, block: max(blocked, usual), emptied: a.recovered && blocked == 0}
	e.sustained = scale(a.cycle.mean(), margin)
	if a.cycle.weight >= lonePages { // it may have been slowed too late
		e.at = max(min(e.at, a.cycle.mean()), configured)
	}
	if !a.served { // it may have been refused for another reason
		blocked = min(blocked, time.Minute)
	}
	// After a long cycle the pace was nearly right, and the block is only a penalty.
	if e.whole = blocked > 0 && a.wasBurst(); e.whole {
		e.sustained += blocked / time.Duration(max(a.cycle.pages, 1))
	}
	previous := a.learner
	if !a.hasTried() {
		previous = learner{}
	}
	if next := previous.refused(e); e.whole || next.start >= a.learner.interval() {
		return next
	}
	return a.learner
}

// wasBurst reports whether the target has refused the address as early as it refuses a burst.
func (a *address) wasBurst() bool { return !a.hasTried() || a.cycle.pages <= a.burst }

// hasTried reports whether the address has a pace of its own, or has kept that of a lesson.
func (a *address) hasTried() bool {
	return a.learner.start > 0 && (a.recovered || a.learner.progress >= 3*a.learner.interval() || scale(a.gap, alike) >= a.learner.interval())
}

// restart begins a cycle with the first page after a block. A short rest belongs to it, because a token bucket has filled meanwhile.
func (a *address) restart(sent time.Time, blocked time.Duration) {
	if a.burst == 0 {
		a.burst = max(a.cycle.pages, 1)
	}
	a.cycle = cycle{pages: 1, weight: 1}
	if blocked == 0 {
		a.cycle.length = min(scale(sent.Sub(a.sent), 1/meanJitter), time.Duration(min(a.burst, maxMemory))*a.learner.start)
	}
	if a.block.step > firstRest {
		a.cycle.rest = a.cycle.length
	}
	a.sent, a.gap, a.block, a.credit, a.recovered = sent, 0, nil, lessonsPerRefusal, true
}

// average returns a moving average after one more sample, in which each has a weight of 1/n. Zero is no average yet.
func average(mean, sample, n time.Duration) time.Duration {
	if mean == 0 {
		return sample
	}
	return mean + (sample-mean)/n
}
