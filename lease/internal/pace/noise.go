package pace

import (
	"cmp"
	"time"
)

const (
	// A refusal is lone if at least lonePages pages came before it. A cycle of provenPages proves its pace.
	lonePages, provenPages = 5, 8
	// fleetPages of all addresses prove the rate of the fleet.
	fleetPages = 50
	// A refusal contradicts a proven pace if the address and the whole fleet were slower by these factors.
	slowerAddress, slowerFleet = 1.25, 1.25
	// From noisyScore on, lone refusals are noise.
	noisyScore, maxScore = 2, 6
)

// noise recognises a target that fails some requests at any pace. Without it, each failure would slow the crawl further.
//
// A limit never refuses a pace that it has accepted from one refusal to the next. Each refusal that does raises the score. Refusals
// in quick succession, which are typical of a limit, lower it.
type noise struct {
	score    float64
	quick    int     // refusals of any address in a row that were not lone
	pages    int     // of all addresses
	bestRate float64 // of all addresses, in a proven cycle of one
}

// doubt is the part of noise that each address has.
type doubt struct {
	since time.Time     // of its last first refusal
	pages int           // noise.pages at that time
	best  time.Duration // its shortest proven interval
	quick int           // refusals in a row that were not lone
}

// ignores takes the first refusal of a block, and reports whether it should leave the pace as it is.
func (n *noise) ignores(a *address, sent time.Time) bool {
	d, pages := &a.doubt, a.cycle.pages
	length := max(sent.Sub(d.since), 1)
	rate := float64(n.pages-d.pages) / length.Seconds()
	if d.quick++; pages >= lonePages {
		d.quick, n.quick = 0, 0
	} else if n.quick++; n.quick >= 2 {
		n.bestRate = 0 // the limit may have changed
	}
	n.score = min(max(n.score+n.weigh(a, rate), 0), maxScore)
	if mean := length / time.Duration(max(pages, 1)); d.quick >= 2 {
		d.best = 0
	} else if !d.since.IsZero() && pages >= provenPages {
		d.best = min(cmp.Or(d.best, mean), mean)
		if n.pages-d.pages >= fleetPages {
			n.bestRate = max(n.bestRate, rate)
		}
	}
	d.since, d.pages = sent, n.pages
	return d.quick < 2 && n.score >= noisyScore
}

// weigh returns how much a refusal speaks for noise, given the pages per second of all addresses before it.
func (n *noise) weigh(a *address, rate float64) float64 {
	switch d := a.doubt; {
	case d.quick >= 2:
		return -1
	case d.quick == 0 && d.best > 0 && a.actual() > scale(d.best, slowerAddress) && rate*slowerFleet < n.bestRate:
		return 1
	case n.score >= noisyScore && a.cycle.pages >= 2*lonePages:
		return 0.5
	}
	return 0
}
