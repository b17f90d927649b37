package blame

import (
	"time"
)

// The timeouts of one client differ by less than 1/timeoutJitter of their length.
const timeoutJitter = 10

const minTimeout = 2 * time.Second

const otherTargetMemory = time.Minute

// client is what a client has got from all targets.
type client struct {
	target         digest    // the id of the target of its last page
	served, before time.Time // the times of that, and of the last page of another target

	timeout time.Duration // after which it has last given up
	steady  bool          // it has done so after about the same time before
}

func (c *client) serve(target digest, now time.Time) {
	if c.target != target {
		c.target, c.before = target, c.served
	}
	c.served = now
}

func (c *client) servedBesides(target digest) time.Time {
	if c.target == target {
		return c.before
	}
	return c.served
}

// gaveUp notes that the client has left a request after some time.
func (c *client) gaveUp(after time.Duration) {
	if after >= minTimeout {
		c.steady = (after - c.timeout).Abs() < after/timeoutJitter
		c.timeout = after
	}
}

// lastStart implements [Visit.LastStart] for a site with a median response time. The client may be nil. At a site with a tight limit, a request
// that starts too late uses up a turn and brings no page. TestLastStart fails without it.
func (c *client) lastStart(median time.Duration) (age, lateFor time.Duration) {
	if c == nil || !c.steady || median == 0 {
		return 0, 0
	}
	margin := min(2*median, c.timeout/4)
	return c.timeout - margin, margin + c.timeout/timeoutJitter
}
