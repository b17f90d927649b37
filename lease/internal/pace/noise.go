package pace

import (
	"cmp"
	"time"
)

const (
	// A refusal is lone if at least lonePages pages came before it, which prove their pace. Otherwise it is quick.
	lonePages = 5
	// manyQuick refusals of one address in a row show a limit, also at a noisy target.
	manyQuick = 4
	// The rate of the fleet is proven by fleetPages in fleetTime or more. Answers that are under way would distort a shorter time.
	fleetPages, fleetTime = 25, 10 * time.Second
	// A refusal contradicts a proven pace if the address and the whole fleet were slower by this factor.
	slower = 1.15
	// A contradiction adds 1 to the score, and each other refusal takes scoreDecay. From noisyScore on, refusals are noise.
	noisyScore, scoreDecay = 2, 0.1
	// The usual number of pages between two refusals is a mean over so many of them.
	usualRefusals = 16
	// Noise accounts for tolerance times the usual refusals, and for maxNoise a page at most. maxExcess further ones end the verdict.
	tolerance, maxNoise, maxExcess = 2.5, 0.25, 8
)

// noise recognises a target that fails some requests at any pace. Without it, each failure would slow the crawl further.
//
// A limit does not refuse a pace that it has accepted from one refusal to the next, so refusals that do are a sign of noise. The
// addresses then speed up, which tests the verdict: noise fails the same share of the requests as before, and a limit fails more.
type noise struct {
	pages int // of all addresses

	score    float64
	proving  mark    // the refusal from which the next rate is measured
	bestRate float64 // the highest proven one, in pages per second

	latest   int     // the value of pages at the latest refusal
	refusals int     // up to usualRefusals
	usual    float64 // pages between two refusals, before the verdict
	excess   float64 // refusals since the verdict that noise does not account for
}

// mark is the time of a refusal, and the value of noise.pages then.
type mark struct {
	sent  time.Time
	pages int
}

// doubt is the part of noise that each address has.
type doubt struct {
	began mark          // its last block
	best  time.Duration // its shortest proven interval
	quick int           // refusals in a row
}

func (n *noise) isNoisy() bool { return n.score >= noisyScore }

// excuses reports whether the refusals of an address say nothing about its pace.
func (n *noise) excuses(a *address) bool { return n.isNoisy() && a.doubt.quick < manyQuick }

func (n *noise) rateSince(m mark, sent time.Time) float64 {
	return float64(n.pages-m.pages) / max(sent.Sub(m.sent), 1).Seconds()
}

// count takes every refusal.
func (n *noise) count(sent time.Time) {
	pages := float64(n.pages - n.latest)
	n.latest = n.pages
	if n.isNoisy() {
		n.excess = max(n.excess-pages*min(tolerance/max(n.usual, 1), maxNoise), 0) + 1
	} else {
		n.refusals = min(n.refusals+1, usualRefusals)
		n.usual += (pages - n.usual) / float64(n.refusals)
	}
	switch {
	case n.excess > maxExcess: // the target has a limit, and the proof may be from before that
		n.score, n.excess, n.bestRate = 0, 0, 0
	case n.proving.sent.IsZero():
	case n.pages-n.proving.pages < fleetPages || sent.Sub(n.proving.sent) < fleetTime:
		return
	default:
		n.bestRate = max(n.bestRate, n.rateSince(n.proving, sent))
	}
	n.proving = mark{sent, n.pages}
}

// weigh takes the first refusal of a block.
func (n *noise) weigh(a *address, sent time.Time) {
	d, pages := &a.doubt, a.cycle.pages
	if d.quick++; pages >= lonePages {
		d.quick = 0
	}
	switch {
	case n.isNoisy():
	case d.quick == 0 && d.best > 0 && a.actual() > scale(d.best, slower) && slower*n.rateSince(d.began, sent) < n.bestRate:
		n.score++
	default:
		n.score = max(n.score-scoreDecay, 0)
	}
	if d.quick >= manyQuick {
		d.best = 0
	} else if d.quick == 0 && !d.began.sent.IsZero() {
		mean := max(sent.Sub(d.began.sent), 1) / time.Duration(pages)
		d.best = min(cmp.Or(d.best, mean), mean)
	}
	d.began = mark{sent, n.pages}
}
