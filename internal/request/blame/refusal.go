package blame

import (
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/proxyfleet/fleet/internal/decision"
	"github.com/proxyfleet/fleet/internal/request/classify"
)

// Refusal is a refused attempt, as far as a report needs it.
type Refusal struct {
	Proxy, Lease string
	Kind         classify.Kind
	// RetryAfter is the time that the site has asked to wait, or 0.
	RetryAfter time.Duration
	// Inferred reports whether RetryAfter is only presumed to hold for other URLs.
	Inferred bool
	// NeverServed reports whether the site has never served the proxy.
	NeverServed bool
	// Overloaded reports whether it has status 503, which a proxy may have sent too.
	Overloaded bool
	// Limit is that of a quota which it states to be spent, or 0.
	Limit int
	// Reset is the time until that is renewed, if it explains the refusal. Shared reports whether it may be that of a key.
	Reset  time.Duration
	Shared bool
	// Part is as in [Visit.Part].
	Part string
}

// refusal is a Refusal with all that comparisons need.
type refusal struct {
	Refusal
	scope
	url      digest
	number   Number
	previous int // the number at the site of the previous refusal of its confirmed cluster, or 0
	at       time.Time
	address  *address
	interval time.Duration // of its lease

	// These are facts as of its arrival.
	status        uint16 // or 0, if a client in another process has got it
	run           runPlace
	lone          loneness
	banned        bool // its address seems banned
	repeated      bool // the URL was refused before for no known cause, so that this refusal may show nothing new
	keepsSession  bool // its session should keep the address
	despiteCanary bool // it has come in a long series during which a canary request was served

	// Later answers change these.
	ofURL   urlVerdict
	state   reportState
	wait    waitState
	shared  bool  // another address has been refused the URL too
	retries uint8 // that its client may still make without waiting for the hold which it has tested
}

// runPlace is the place of a refusal among those of its address in a row.
type runPlace uint8

const (
	firstOfRun runPlace = iota
	laterInRun
	lastingRun // the run began long ago, and the site has served others since
)

// urlVerdict records whether the URL is the cause of a refusal.
type urlVerdict uint8

const (
	urlUnknown urlVerdict = iota
	urlBlamed
	urlCleared // this is final
)

// reportState records whether a refusal is blamed on its address.
type reportState uint8

const (
	unreported  reportState = iota
	provisional             // it is reported as part of a cluster, and slowing down has not helped yet
	upheld
)

// waitState records whether a refusal is a 429 that earns its URL a wait.
type waitState uint8

const (
	noWait waitState = iota
	mayWait
	waiting
)

func (r *refusal) isCleared() bool    { return r.ofURL == urlCleared }
func (r *refusal) isReported() bool   { return r.state != unreported }
func (r *refusal) isBelievable() bool { return r.wait != noWait }

// judgeURL sets the verdict on the URL, unless that is cleared.
func (r *refusal) judgeURL(v urlVerdict) {
	if !r.isCleared() {
		r.ofURL = v
	}
}

// confirm marks the refusal as reported, and returns the report. The next refusal of its address needs no comparison.
func (r *refusal) confirm() Refusal {
	r.state = upheld
	if !r.address.reported {
		r.address.bans.noteReported()
	}
	r.address.reported, r.address.settled = true, r.address.attempts
	return r.report()
}

// report returns what the store is told. A sticky session waits out a rate limit on its proxy, whereas a ban would move it.
func (r *refusal) report() Refusal {
	told := r.Refusal
	if r.keepsSession {
		told.Kind = classify.Limited
	}
	return told
}

// isThrottled reports whether it is an answer that rate limiters give.
func (r Refusal) isThrottled() bool { return r.Kind == classify.Limited || r.Overloaded }

// isChance reports whether it counts towards the random refusals that the site has at any pace. In a long list, most of those are the first of
// a new address. The crawl TestBans/noise-p300 fails without that.
func (r *refusal) isChance() bool {
	return (!r.repeated || r.isCleared()) && r.state != upheld && !(r.isOfAddress() && (r.Kind.Denies() || r.run != firstOfRun || r.banned))
}

// isOfAddress reports whether a refusal says nothing about the site. Sites deny whole countries and networks from the start, so that needs no
// other evidence. TestBlockedNewAddressesAreNoSteadyLimit fails without it.
func (r *refusal) isOfAddress() bool {
	return r.deniesNewAddress() || r.address.bans.explain(r, bansConfirmed)
}

func (r *refusal) deniesNewAddress() bool { return r.address.served == 0 && r.Kind.Denies() }

// answerName names the answer for people.
func (r *refusal) answerName() string {
	switch {
	case r.status >= http.StatusBadRequest && r.Kind != classify.Challenged:
		return strconv.Itoa(int(r.status))
	case r.Overloaded:
		return "503"
	case r.Limit > 0: // its status may be 403
		return "a refusal for a spent quota"
	case r.Kind == classify.Limited:
		return "429"
	case r.Kind == classify.Challenged:
		return "a block page"
	case r.Kind == classify.Forbidden:
		return "403 or 451"
	}
	return "no answer"
}

// describe returns a reason that begins with the figures of some refusals.
func describe(refusals []*refusal, conclusion string) decision.Reason {
	var answers []string
	for _, r := range refusals {
		if name := r.answerName(); !slices.Contains(answers, name) {
			answers = append(answers, name)
		}
	}
	return decision.Because("%v for %v through %v got %s"+conclusion, decision.N(len(refusals), "request"),
		decision.N(len(countByURL(refusals)), "URL"), decision.N(countAddresses(refusals), "address"), strings.Join(answers, " or "))
}
