package blame

import (
	"slices"

	"github.com/proxyfleet/fleet/internal/limit"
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
