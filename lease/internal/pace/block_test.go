package pace

import (
	"testing"
	"time"
)

// One page and a long block look like a tiny quota, but not beside an address that is served all the time.
func TestAStarvedAddressTeachesNoQuota(t *testing.T) {
	c, limit := newCrawl(1), buckets(2*time.Second)
	c.run(time.Second, limit) // a burst of one page
	c.run(time.Second, func(int, time.Time) bool { return false })
	c.run(20*time.Minute, limit)

	c.next = append(c.next, c.now)
	var blocked time.Time
	c.run(5*time.Minute, func(address int, now time.Time) bool {
		switch {
		case address == 0:
			return limit(0, now)
		case blocked.IsZero():
			blocked = now.Add(40 * time.Second)
			return true
		}
		return now.After(blocked)
	})
	if c.pages[0] < 100 {
		t.Errorf("the first address gets %d pages of 150", c.pages[0])
	}
}
