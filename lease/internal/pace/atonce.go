package pace

import (
	"math"
	"time"
)

// atOnce is a limit on the requests that an address has under way. It shows in refusals that come as soon as requests overlap, and
// never without. The opening burst at a rate limit looks the same, so the address gets an interval too: if the limit on requests at
// once is right, no refusal stops that from falling away, and if it is wrong, the next one ends it.
type atOnce struct {
	most  int // or 0 for any
	since time.Time
}

// refuse applies the first refusal of a block. first reports whether the target has not slowed any address yet.
func (c *atOnce) refuse(a *address, v Visit, r Refusal, first bool) {
	switch {
	case c.since.IsZero() && first && r.Confirmed && a.cycle.pagesBefore(v.Sent) <= pauseFactor*(v.Beside+1):
		c.most, c.since = max(int(math.Round(ratio(a.cycle.busy, max(a.cycle.last, 1)))), 1), v.Now // what it has served at once
		c.check(v)
	case v.Sent.After(c.since):
		c.most = 0
	default:
		c.check(v)
	}
}

// check ends the limit if a request was refused that was alone.
func (c *atOnce) check(v Visit) {
	if v.Beside == 0 {
		c.most = 0
	}
}

// next returns the limit that a scout tries.
func (c *atOnce) next() int { return c.most + (c.most+1)/2 }
