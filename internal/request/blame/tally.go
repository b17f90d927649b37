package blame

import (
	"slices"
	"time"

	"github.com/proxyfleet/fleet/internal/limit"
	"github.com/proxyfleet/fleet/internal/request/classify"
)

// level is a way to group the attempts at a target.
type level int

const (
	ofSite level = iota
	ofAddress
	ofCaller
	levels
)

// A site keeps maxRefusals, and an address or a caller without a hold fewRefusals.
const maxRefusals, fewRefusals = 64, 16

// Number is the place of an attempt at each level. Refusals arrive sooner than pages, so only the order of sending shows how close
// together they are.
type Number [levels]int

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
	url          digest
	number       Number
	previous     int // the number at the site of the previous refusal of its confirmed cluster, or 0
	at           time.Time
	address      *address
	keepsSession bool // its session should keep the address

	repeated bool // the URL was refused before for no known cause, so that this refusal may show nothing new
	shared   bool // another address has been refused the URL too
	ofURL    bool // the URL seems to be the cause
	cleared  bool // the URL is not the cause
	again    bool // the last answer of its address was a refusal too
	banned   bool // the result of site.seemsBanned
	lasting  bool // the result of site.hasLastingBlock
	reported bool
	unproven bool // it is reported as part of a cluster, and slowing down has not helped yet

	believable bool // it is a 429 that is worth a pause
	waits      bool // its URL was given one

	retries       uint8 // that its client may still make without waiting for the hold which it has tested
	despiteCanary bool  // it has come in a long series during which a canary request was served
}

// confirm marks the refusal as reported, and returns the report. The next refusal of its address needs no comparison.
func (r *refusal) confirm() Refusal {
	r.reported = true
	if !r.address.reported {
		r.address.standing.reported++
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
	return (!r.repeated || r.cleared) && (!r.reported || r.unproven) && !(r.isOfAddress() && (r.Kind.Denies() || r.again || r.banned))
}

// tally counts the attempts at one level, and keeps their latest refusals.
type tally struct {
	attempts  int
	served    int        // the number of the latest one that was served
	settled   int        // the value of attempts at the last confirmation
	forgotten int        // the number of the last refusal that was dropped
	refusals  []*refusal // sorted by number
}

// add adds a refusal, and drops the oldest one if there are more than most.
func (t *tally) add(r *refusal, l level, most int) {
	i := len(t.refusals) - len(t.since(r.number[l], l))
	t.refusals = slices.Insert(t.refusals, i, r)
	if len(t.refusals) > most {
		t.forgotten = max(t.forgotten, t.refusals[0].number[l])
		t.refusals = slices.Delete(t.refusals, 0, 1)
	}
}

// since returns the refusals after an attempt.
func (t *tally) since(number int, l level) []*refusal {
	i := len(t.refusals)
	for i > 0 && t.refusals[i-1].number[l] > number { // from the end, because there are mostly none
		i--
	}
	return t.refusals[i:]
}

// series returns the refusals that no page has followed.
func (t *tally) series(l level) []*refusal { return t.since(t.served, l) }

// sampleOf counts the refusals that meet a condition, and the attempts from the first to the last of them. The other refusals count
// as neither.
func sampleOf(refusals []*refusal, l level, counts func(*refusal) bool) (s limit.Sample) {
	first, skipped := 0, 0
	for _, r := range refusals {
		switch {
		case counts(r):
			s.Refusals++
			if first == 0 {
				first = r.number[l]
			}
			s.Attempts = r.number[l] - first + 1 - skipped
		case first != 0:
			skipped++
		}
	}
	return s
}

// countByURL returns the number of refusals of each URL.
func countByURL(refusals []*refusal) map[digest]int {
	counts := map[digest]int{}
	for _, r := range refusals {
		counts[r.url]++
	}
	return counts
}

func countAddresses(refusals []*refusal) int {
	var seen []*address
	for _, r := range refusals {
		if !slices.Contains(seen, r.address) {
			seen = append(seen, r.address)
		}
	}
	return len(seen)
}
