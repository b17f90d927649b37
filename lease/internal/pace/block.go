package pace

import "time"

const (
	// firstRest follows a refusal without Retry-After. It doubles with each one in a row.
	firstRest = 2 * time.Second

	// After outageAfter refusals without a page between them, addresses take turns to find the end of the block. The time between two
	// turns is a share of the time so far, and less than clients wait.
	outageAfter, outageShare, maxOutageSpacing = 3, 3, 15 * time.Second

	// A block below minBlock may be only the wait for the next token of a bucket.
	minBlock = 10 * time.Second
	// The end of a block lies this far beyond its last refusal, on average.
	overhang = 1.12
	// The remembered length is a little short, so that it shrinks until a request finds the target still closed.
	shrink = 0.95
)

// block is a series of refusals of one address.
type block struct {
	began, last time.Time     // of the first and the latest refusal
	step        time.Duration // the latest rest by doubling or by Retry-After; the usual length of blocks may have extended it
	asked       bool          // the target has set the latest rest
	ignored     bool          // the first refusal was taken for noise
	next        learner       // if the block ends now
}

// outage is a series of refusals of all addresses that were tried.
type outage struct {
	began, last time.Time
	refusals    int
}

func (o outage) spacing() time.Duration {
	return min(o.last.Sub(o.began)/outageShare, maxOutageSpacing)
}

// blocks is what a target has shown about the length of its blocks.
type blocks struct {
	usual time.Duration // the length of the last one, or 0
	// penalty means that the last one came after a pace that was nearly right. A quota would have been renewed soon at that pace,
	// so the target punishes, and the next block will last as long.
	penalty       bool
	current, past outage
}

// refused extends a block, and returns the rest. The first rest is always short, because a refusal may be no block.
func (t *blocks) refused(a *address, r Refusal, now time.Time) time.Duration {
	if t.current.refusals == 0 {
		t.current.began = now
	}
	t.current.last = now
	t.current.refusals++
	b := a.block
	if b.step == 0 {
		b.step = r.LastRest // of another proxy with that exit, or of an earlier process
	}
	b.step = min(max(2*b.step, firstRest), r.MaxRest)
	rest := b.step
	switch b.asked = r.RetryAfter > 0; {
	case b.asked:
		rest, b.step = r.RetryAfter, r.RetryAfter
	case a.served && !b.last.IsZero() && (t.penalty || a.wasBurst() || b.step > 2*firstRest):
		rest = min(max(rest, t.usual-now.Sub(b.began)), r.MaxRest)
	}
	b.last, a.rested = now, now.Add(rest)
	return rest
}

// served ends the outage, and reports whether addresses were taking turns.
func (t *blocks) served(sent time.Time, closed bool) (reopened bool) {
	if t.current.refusals == 0 || sent.Before(t.current.began) {
		return false
	}
	if closed {
		t.past = t.current
	}
	t.current = outage{}
	return closed
}

// ended learns from a block that a page has ended. It returns the length of the block, or 0 if it was short.
func (t *blocks) ended(a *address, sent time.Time) time.Duration {
	b := a.block
	age, refused := sent.Sub(b.began), b.last.Sub(b.began)
	if !t.past.began.After(a.rested.Add(firstRest)) { // others have tried in its place
		refused = max(refused, t.past.last.Sub(b.began))
	}
	switch rested := a.rested.Sub(b.began); {
	case b.asked && rested > firstRest:
		return rested
	case refused < firstRest:
		if age < t.usual/2 {
			t.usual /= 2
		}
		return 0
	case a.served && !b.asked:
		t.usual, t.penalty = scale(min(age, max(rested, 2*refused)), shrink), !a.wasBurst()
	}
	return min(age, scale(refused, overhang))
}
