package route

import (
	"time"

	"github.com/proxyfleet/fleet/internal/request/blame"
	"github.com/proxyfleet/fleet/lease"
)

// limitPause is how long a request keeps from an address that has limited it without naming a time. Half of it is added to the
// pause before each further retry, because all addresses of an even rotation reach a limit at the same moment.
const limitPause = 2 * time.Second

// maxInPlace is the longest Retry-After that the URL of a redirect waits out at its address. Most such URLs are bound to none.
const maxInPlace = 10 * time.Second

// facts are all that decides what a request does after a failed attempt.
type facts struct {
	// The attempt.
	evidence   blame.Evidence
	fault      lease.Outcome // that was reported, if any
	retryAfter time.Duration
	responded  bool // it has a status
	busy       bool // it has status 503
	late       bool // it goes on, and its answer is overdue
	unclear    bool // its request has left, and neither site nor proxy has turned it down
	held       bool // it belongs to a series of refusals, so that the next one will wait for its turn

	// Its proxy.
	rotating, fallback bool
	vendorRefuses      bool // no exit of it can serve the request
	exitSuspect        bool // its exit may be dead
	keepsExit          bool // the session has reason to stay at that exit all the same

	// The request.
	attempts, left       int // attempts so far, and how many may follow
	wait                 time.Duration
	session, credentials bool
	follows              bool // a redirect may have bound its URL to the address
	classified           bool // the caller has its own classifier
	mayResort            bool // the ordinary proxies have failed all attempts, and not because of a pace

	// The past.
	served    bool // the host has served a page lately
	broken    bool // the URL has just failed everywhere
	budget    blame.Budget
	doubted   bool // the session has had several unanswered requests in a row
	resorting bool // the target's last page came through a fallback proxy
}

// exclusion is what further attempts keep from.
type exclusion int

const (
	excludeNothing exclusion = iota
	excludeExit              // of the session on a rotating proxy
	excludeBriefly           // the proxy, until the rate limit has passed
	excludeProxy
)

// step is what a request does next. The zero value finishes it.
type step struct {
	again    bool
	pause    time.Duration
	exclude  exclusion
	fallback urgency
	brief    bool // the rest of the request waits for limitPause at most
}

// next decides what follows a failed attempt.
func next(f facts) step {
	s := f.retry()
	switch {
	case !f.mayResort || f.late:
		return s
	case s.again:
		if f.resorting && !f.fallback { // further ordinary proxies would only delay the page
			s.fallback = askingFirst
		}
		return s
	}
	return f.resort()
}

// resort is the step of a request that gets no further ordinary attempt, and may ask for a fallback proxy.
func (f facts) resort() step {
	insists := f.mayRetry() // only a session forgoes a retry that it may have
	if insists && !f.resorting && f.attempts == 1 {
		return step{}
	}
	s := step{again: true}
	if !insists || f.resorting { // a session that is moving anyway tries further ordinary proxies first
		s.fallback = askingOnly
	}
	if !f.fallback {
		s.exclude = excludeProxy
	}
	return s
}

// mayRetry reports whether another attempt may do better.
func (f facts) mayRetry() bool {
	switch {
	case f.left <= 0:
		return false
	case f.held, f.fault != "" && !f.rotating, !f.evidence.Ambiguous():
		return true // the URL is not the cause
	case f.retryAfter > 0 && !f.served && !f.rotating && !f.session:
		return false
	case f.budget == blame.Spent:
		return f.attempts == 1 && !f.late && !f.broken
	}
	return !f.broken
}

// retry is next without fallback proxies.
func (f facts) retry() step {
	switch {
	case !f.mayRetry():
		return step{}
	case f.vendorRefuses:
		return step{again: true, exclude: excludeProxy}
	case f.keepsAddress():
		return f.retryInPlace()
	case f.rotating:
		return f.retryAtVendor()
	case f.held && !f.late, f.fault != "" && f.fault != lease.Failed:
		return step{again: true} // the hold or the cooldown makes it wait
	case f.session && f.fault == "":
		return f.retryInSession()
	}
	return f.retryElsewhere()
}

// keepsAddress reports whether the URL of a redirect is tried again from the same address, to which the site may have bound it. Only
// another address can show whether a block or a dead connection is the fault of this one.
func (f facts) keepsAddress() bool {
	passing := f.evidence == blame.SiteError || f.evidence == blame.Limited || (f.evidence == blame.Unanswered && f.responded)
	atFault := f.exitSuspect || (f.fault != "" && (f.fault != lease.RateLimited || f.rotating))
	return f.follows && passing && !atFault && f.retryAfter <= min(f.wait, maxInPlace)
}

// retryInPlace gives the address more time with each attempt, while that helps at the site.
func (f facts) retryInPlace() step {
	s := step{again: true, pause: f.retryAfter}
	if f.evidence == blame.Limited || (f.busy && f.budget == blame.Ample) {
		s.pause = max(s.pause, min(time.Duration(f.attempts)*limitPause/2, f.wait))
	}
	return s
}

// retryAtVendor takes a session to another exit. Without a session each lease has another.
func (f facts) retryAtVendor() step {
	if f.session && f.exitSuspect && !f.keepsExit {
		return step{again: true, exclude: excludeExit}
	}
	return step{again: true}
}

// retryInSession keeps a session on a proxy that has failed without proof of a fault, if the site may have seen the request. It
// would otherwise see the cookies of the session from two addresses.
func (f facts) retryInSession() step {
	switch f.evidence {
	case blame.Limited:
		pause := max(f.retryAfter, limitPause/2)
		if pause > f.wait || f.budget != blame.Ample {
			return step{}
		}
		return step{again: true, pause: pause}
	case blame.Unanswered:
		if f.unclear && !f.doubted {
			return step{}
		}
	case blame.Challenged:
		if f.credentials {
			return step{again: f.classified}
		}
	case blame.None:
	default:
		return step{again: f.classified} // the caller has asked for it
	}
	return step{again: true, exclude: excludeProxy}
}

func (f facts) retryElsewhere() step {
	s := step{again: true, exclude: excludeProxy}
	if f.evidence == blame.Limited {
		s.exclude = excludeBriefly
	}
	if (f.evidence == blame.Limited || f.busy) && f.served && f.budget == blame.Ample {
		s.pause = min(time.Duration(f.attempts-1)*limitPause/2, f.wait)
	}
	// The URL is the likely cause. Waiting would take the turns of a paced address, whose pace only pages can shorten.
	s.brief = f.attempts > 1 && f.budget != blame.Ample && f.evidence.Refuses() && !f.mayResort
	return s
}
