package pace

import (
	"math"
	"time"

	"github.com/proxyfleet/fleet/internal/decision"
)

// concurrency is a limit on the requests that an address has in flight. It shows in refusals that come as soon as requests overlap, and
// never without. The opening burst at a rate limit looks the same, so the address gets an interval too: if the limit on requests at
// once is right, no refusal stops that from falling away, and if it is wrong, the next one ends it.
type concurrency struct {
	most  int // the limit, or 0 for none
	since time.Time
}

// refuse applies the first refusal of a block. first reports whether the target has not slowed any address yet. Some sites limit
// the connections of an address, as nginx's limit_conn does.
//
// TestIdleLeaseOfSessionDoesNotFillLearnedConcurrency of package lease fails without this.
func (c *concurrency) refuse(a *address, v Attempt, r Refusal, first bool, log decision.Recorder) {
	switch {
	case c.since.IsZero() && first && r.Confirmed && a.cycle.pagesBefore(v.Sent) <= pauseFactor*(v.Concurrent+1):
		c.since = v.Now
		if v.Concurrent > 0 {
			served := max(int(math.Round(ratio(a.cycle.busy, max(a.cycle.last, 1)))), 1)
			c.set(served, log, decision.Because("an address was refused while it had %d requests in flight", v.Concurrent+1))
		}
	case v.Sent.After(c.since):
		c.set(0, log, decision.Because("the refusals go on with fewer requests in flight"))
	default:
		c.check(v, log)
	}
}

// check ends the limit if a request was refused that was alone. A site that limits only concurrent requests serves a single one.
func (c *concurrency) check(v Attempt, log decision.Recorder) {
	if v.Concurrent == 0 {
		c.set(0, log, decision.Because("single requests are refused too, so concurrency is not the cause"))
	}
}

// forget ends the limit, and allows it to be learned again.
func (c *concurrency) forget(log decision.Recorder, why decision.Reason) {
	c.set(0, log, why)
	c.since = time.Time{}
}

// next returns the limit that a scout tries.
func (c *concurrency) next() int { return c.most + (c.most+1)/2 }
