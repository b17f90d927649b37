package pool

import (
	"cmp"
	"math"
	"time"
)

// A pool cannot know whether a target counts requests by address, so it tries. A step changes the number of members, and the pages
// before and after it decide how many stay:
//
//	step   pages                        what follows
//	up     rise with the addresses      the next step up
//	up     rise less                    the members that account for the rise stay; a pause
//	up     do not rise                  the new members go; a pause; a step down
//	down   do not fall                  the next step down
//	down   fall                         the members return
//
// The first step is up, unless members that were bought for a queue of requests have brought no pages. These go in one step down.
//
// The controller keeps this in memory. A new leader begins with the members that it finds.
const (
	// minGain is the factor by which pages must rise to be more than chance.
	minGain = 1.15
	// fullShare is the part of their share of pages that new members must bring. They still have to learn their pace.
	fullShare = 0.7
	// The pause after a step up that has not paid, which doubles each time.
	firstPause, lastPause = 10 * time.Minute, time.Hour
	// headroom is the part of its pace that each member keeps in reserve while no client waits.
	headroom = 0.2
)

// pacer finds the number of members for clients that wait for a pace. Its methods read no clock and have no other effects.
type pacer struct {
	meter paceMeter
	size  int      // the members that the pace calls for
	from  *reading // before the step that is under way, or nil
	best  reading  // since the last step
	cut   bool     // the last call of observe has given members back
	owed  *reading // the pages that the others should get once these have left, or nil

	perAddress float64 // the pages per second of one address, while clients wait
	proven     bool    // a large step up has paid
	needed     int     // a size below which pages have fallen
	pause      time.Duration
	resume     time.Time // of the steps up
}

// bounds limit a step.
type bounds struct {
	least, most int // members; most is below the present size while members are surplus
	creates     int // that are left: a step down removes no more members than may return
}

// observe takes the sample of one pass.
func (p *pacer) observe(s paceSample, b bounds) {
	p.cut = false
	if len(s.pages) == 0 { // the crawl is over
		*p = pacer{}
		return
	}
	if p.meter.limited && p.from == nil && s.members <= b.most && !s.at.Before(p.resume) {
		p.size = max(p.size, s.members) // a reading may take longer than Demand.Settle
	}
	if r, done := p.meter.add(s); done {
		p.judge(r, b)
	}
}

func (p *pacer) judge(r reading, b bounds) {
	switch p.owed = nil; {
	case !r.starved:
		p.relax(r)
	case p.from == nil:
		p.plan(r, b)
	case p.trying():
		p.judgeGrowth(r, b)
	case b.most < r.members: // minAge keeps the members that the step has given back
		p.owed = p.from
	default:
		p.judgeCut(r, b)
	}
	p.meter.glimpse = reading{}
}

// relax keeps the members that the pages need, now that clients no longer wait.
func (p *pacer) relax(r reading) {
	if p.from != nil {
		p.from, p.size = nil, max(r.members, p.from.members)
	}
	needed := 0
	if p.perAddress > 0 {
		needed = int(math.Ceil(r.total()/p.perAddress/(1-headroom))) - r.others
	}
	p.size = min(p.size, max(0, needed))
}

// plan begins a step if one is due. A learned pace swings, so a step up has to beat the best reading of the pause.
func (p *pacer) plan(r reading, b bounds) {
	if r.total() == 0 || b.most < r.members {
		return
	}
	if r.addresses() != p.best.addresses() || r.total() > p.best.total() || r.at.Sub(p.best.at) > firstPause {
		p.best = r
	}
	p.size, p.perAddress = r.members, cmp.Or(p.perAddress, r.perAddress())
	switch {
	case p.takeBack(r, b):
	case r.perAddress() < p.perAddress/2 && p.stepDown(r, r.members, b): // the target has changed its limit
	case r.at.Before(p.resume), p.stepUp(p.best, b, 2):
	case !p.proven && p.size != p.needed: // there is no room to find out by growing
		p.stepDown(r, r.members, b)
	}
}

// takeBack steps down if the gain over the glimpse needs at most half of the members, and reports whether it did. Doubling them once
// more would cost most where a reading takes longest.
func (p *pacer) takeBack(r reading, b bounds) bool {
	few := p.meter.glimpse
	if r.gainOver(few) == 0 || r.addresses() < 2*few.addresses() {
		return false
	}
	if useful := usefulMembers(few, r); 2*useful > r.members || !p.stepDown(r, 2*useful, b) {
		return false
	}
	p.giveUp(few, r)
	return true
}

// stepUp multiplies the addresses, and reports whether there is room. It leaves no remainder that is too small to be judged.
func (p *pacer) stepUp(r reading, b bounds, factor int) bool {
	size := r.members + (factor-1)*r.addresses()
	if 3*size > 2*b.most {
		size = b.most
	}
	if size <= r.members {
		return false
	}
	p.from, p.size, p.perAddress, p.best = &r, size, r.perAddress(), reading{}
	return true
}

// stepDown halves a number of members, and reports whether it may. The result is compared with r.
func (p *pacer) stepDown(r reading, members int, b bounds) bool {
	size := max(members/2, b.least, r.members-b.creates)
	if size >= members {
		return false
	}
	p.from, p.size, p.cut, p.owed, p.best = &r, size, true, &r, reading{}
	return true
}

func (p *pacer) judgeGrowth(r reading, b bounds) {
	from := *p.from
	large := 2*r.addresses() >= 3*from.addresses() // a small step may pay or fail by chance
	p.from, p.size = nil, usefulMembers(from, r)
	if p.size > from.members && p.size == r.members {
		if p.proven, p.perAddress = p.proven || large, r.perAddress(); p.pause == 0 {
			p.stepUp(r, b, 3)
		}
		p.pause = 0
		return
	}
	p.giveUp(from, r)
	if (large || !p.proven) && p.size != p.needed {
		p.doubt(from, r, b)
	}
}

// giveUp begins the pause after a growth that has not paid. The members that stay should get the pages of the better reading: the
// refusals that new members cause may have slowed all addresses.
func (p *pacer) giveUp(from, r reading) {
	p.pause = min(max(2*p.pause, firstPause), lastPause)
	if p.resume, p.cut, p.owed = r.at.Add(p.pause), true, &r; from.total() > r.total() {
		p.owed = &from
	}
}

// doubt follows a step up that has brought little with a step down, because the earlier members may be no better.
func (p *pacer) doubt(from, r reading, b bounds) {
	switch kept := p.size - from.members; {
	case kept == 0:
		p.stepDown(from, from.members, b)
	case 2*kept <= r.members-from.members:
		r.members = p.size // they are expected to get these pages
		p.stepDown(r, from.members, b)
	}
}

func (p *pacer) judgeCut(r reading, b bounds) {
	from := *p.from
	p.from, p.size, p.perAddress = nil, usefulMembers(r, from), r.perAddress()
	switch {
	case r.members >= from.members: // other work has kept them
		p.resume = r.at.Add(max(p.pause, firstPause))
	case p.size == r.members:
		p.stepDown(from, r.members, b)
	case 2*(from.members-p.size) < p.size-r.members:
		p.needed = p.size
	}
}

// usefulMembers returns how many of the members of a larger pool bring pages, given the reading of a smaller one.
func usefulMembers(small, large reading) int {
	added := large.members - small.members
	if added <= 0 {
		return small.members
	}
	gain, expected := large.gainOver(small), float64(added)/float64(small.addresses())
	if gain-1 < min(minGain-1, expected/2) {
		return small.members
	}
	return small.members + int(math.Round(float64(added)*min(1, (gain-1)/expected/fullShare)))
}

// takeOver returns, once the members that were given back have left, the time between requests with which each remaining address
// makes up for them, by target.
func (p *pacer) takeOver(s paceSample) map[string]time.Duration {
	if p.owed == nil || s.members > p.size {
		return nil
	}
	gaps, addresses := map[string]time.Duration{}, max(1, s.members+p.owed.others)
	for target, rate := range p.owed.rates {
		if rate > 0 && p.owed.waiting[target] > 0 {
			gaps[target] = time.Duration(float64(addresses) / rate * float64(time.Second))
		}
	}
	p.owed = nil
	return gaps
}

// trying reports whether the size is a step up that has not been judged.
func (p *pacer) trying() bool { return p.from != nil && p.size > p.from.members }

// settled returns the members that pages have justified.
func (p *pacer) settled() int {
	if p.trying() {
		return p.from.members
	}
	return p.size
}
