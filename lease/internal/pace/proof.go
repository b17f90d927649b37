package pace

import (
	"cmp"
	"time"
)

// proof is the fastest pace that a target has long accepted from an address.
//
// A few seconds of errors look like a limit. Each slowdown takes longer to undo than the last, so such errors would slow a long crawl
// without end. A refusal at a proven pace therefore teaches nothing, unless another follows soon, as it does at a new limit.
type proof struct {
	interval time.Duration // or 0
	doubted  bool          // it has excused a refusal, and no long cycle has followed
}

// note takes a long cycle of an address. The pages of a burst prove nothing.
func (p *proof) note(length time.Duration, pages, burst int) {
	kept := scale(length, 1/float64(pages-burst)/meanJitter)
	*p = proof{interval: min(cmp.Or(p.interval, kept), kept)}
}

// excuses applies the first refusal of a block at an interval, and reports whether the address should keep its pace.
func (p *proof) excuses(interval time.Duration) bool {
	if p.doubted {
		*p = proof{}
	}
	p.doubted = p.interval > 0 && interval >= p.interval
	return p.doubted
}
