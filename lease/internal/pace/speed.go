package pace

import "time"

const (
	// An answer is slow if it takes slowFactor times the usual time, and at least slowBy more.
	slowFactor, slowBy = 2, 200 * time.Millisecond
	// The usual time moves by these factors with each answer. It settles where 3 of 10 answers are faster.
	stepDown, stepUp = 0.93, 1.0316
	// A slow address lags for minLag, and twice as long each time that it is still slow.
	minLag, maxLag = 30 * time.Second, 4 * time.Minute
	// So many addresses, and a quarter of all, never lag: the load must not fall on the fastest few.
	fewestLeft = 3
)

// speeds compares the times of a target's answers.
type speeds struct {
	// Pages behind a redirect have a usual time of their own. A block page there is quick, and would make all good addresses lag.
	// TestQuickBlockPagesKeepNoAddressOut of internal/tests/yield fails without that.
	usual, redirected time.Duration
	lagging           int
}

// speed is how fast a target answers one address.
type speed struct {
	slow bool          // its last response was slow
	lag  time.Duration // its last lag, if it has been slow since
}

// judge records the time of an answer, and returns for how long the address lags. One slow answer may be due to its page. Some
// sites slow down an address instead of refusing it, and some routes are slow.
//
// TestRotationPrefersFastProxies of package lease fails without this.
func (t *speeds) judge(s *speed, took time.Duration, follows bool, addresses int) time.Duration {
	if took <= 0 {
		return 0
	}
	took = min(took, maxLag)
	usual := &t.usual
	if follows {
		usual = &t.redirected
	}
	switch {
	case *usual == 0:
		*usual = took
	case took < *usual:
		*usual = max(scale(*usual, stepDown), took)
	default:
		*usual = min(scale(*usual, stepUp)+1, took)
	}
	again := s.slow
	s.slow = took > max(slowFactor*(*usual), *usual+slowBy)
	switch {
	case !s.slow:
		t.clear(s)
	case s.lag > 0:
		s.lag = min(2*s.lag, maxLag)
	case again && addresses-t.lagging > max(fewestLeft, addresses/4):
		s.lag = minLag
		t.lagging++
	}
	return s.lag
}

func (t *speeds) clear(s *speed) {
	if s.lag > 0 {
		s.lag = 0
		t.lagging--
	}
}
