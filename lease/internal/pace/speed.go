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
	// So many pages in a row show a site that redirects every request.
	allRedirected = 16
)

// speeds compares the times of a target's answers.
type speeds struct {
	usual      time.Duration
	lagging    int
	redirected int // the latest pages in a row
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
	t.note(took, follows)
	again := s.slow
	s.slow = t.usual > 0 && took > max(slowFactor*t.usual, t.usual+slowBy)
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

// note moves the usual time. A page behind a redirect does so only where all pages are: a block page there is quick, and would make all good addresses
// lag. TestQuickBlockPagesKeepNoAddressOut of internal/tests/yield has both cases.
func (t *speeds) note(took time.Duration, follows bool) {
	t.redirected++
	if !follows {
		t.redirected = 0
	}
	switch {
	case follows && t.redirected < allRedirected:
	case t.usual == 0:
		t.usual = took
	case took < t.usual:
		t.usual = max(scale(t.usual, stepDown), took)
	default:
		t.usual = min(scale(t.usual, stepUp)+1, took)
	}
}
