package pace

import (
	"container/list"
	"math"
	"time"
)

const (
	// slack lets the spacing of all requests exceed the sum of the addresses' rates, so that it evens them out and limits nothing.
	slack = 1.3
	// After a refusal that is not lone, no refused address that is as slow speeds up until each has had a page, or the target has
	// served calmPages. Many addresses that share a limit would otherwise all try it.
	calmPages = 150
)

// site is what is known about one target.
type site struct {
	table    *Table
	target   string
	element  *list.Element
	reported time.Time // of its latest visit
	refused  bool      // it is in Table.refusing
	hasPages bool      // that are not presumed
	saved    time.Time // when fresh was last saved

	addresses map[string]*address // by proxy
	swept     time.Time
	blocked   int     // addresses with a block
	paced     int     // addresses with an interval
	rate      float64 // their requests per second

	sent      time.Time     // of the latest request
	gap       time.Duration // between recent requests
	gaps      int           // how many of them
	strangers int           // refusals of addresses that it has never served

	fresh     learner // for new addresses: that of the fastest ones
	lesson    lesson
	refusedAt time.Duration // the interval of the latest slowdown
	slowed    time.Time     // its time
	calmUntil int           // the value of noise.pages at which addresses speed up again; see calmPages
	blocks    blocks
	noise     noise
	standings standings
}

// find returns the address of a pair, or nil. s may be nil.
func (s *site) find(p Pair) *address {
	if s == nil {
		return nil
	}
	if a := s.addresses[p.Proxy]; a != nil && a.exit == p.Exit {
		return a
	}
	return nil
}

// address returns the address of a visit, and creates it if there is none.
func (s *site) address(v Visit) *address {
	s.sweep(v.Now)
	if a := s.find(v.Pair); a != nil {
		s.follow(a)
		return a
	}
	if former := s.addresses[v.Proxy]; former != nil {
		s.drop(former)
	}
	_, spread := math.Modf(float64(len(s.addresses)) * math.Phi) // evenly between 0 and 1
	a := &address{proxy: v.Proxy, exit: v.Exit, learner: s.fresh, burst: s.lesson.burst, lesson: s.lesson.number, zeal: 1.2 - spread/2}
	if s.fresh.start == 0 {
		a.credit = 1
	}
	s.addresses[v.Proxy] = a
	return a
}

// sweep forgets the addresses that are out of use.
func (s *site) sweep(now time.Time) {
	if now.Sub(s.swept) < TTL/4 {
		return
	}
	s.swept = now
	for _, a := range s.addresses {
		if now.Sub(a.sent) >= TTL && now.Sub(a.rested) >= TTL {
			s.drop(a)
		}
	}
}

func (s *site) drop(a *address) {
	if a.block != nil {
		s.blocked--
	}
	a.learner, a.block = learner{}, nil
	s.count(a)
	s.standings.clear(&a.standing)
	s.unsave(a.proxy, a.saved)
	delete(s.addresses, a.proxy)
}

// count updates paced and rate after a change of an address.
func (s *site) count(a *address) {
	if a.rate > 0 {
		s.paced, s.rate, a.rate = s.paced-1, s.rate-a.rate, 0
	}
	if s.paced == 0 {
		s.rate = 0 // without the errors of rounding
	}
	interval := a.interval()
	if a.block != nil && a.block.step > firstRest {
		interval = max(interval, a.block.step)
	}
	if interval > 0 {
		a.rate = 1 / interval.Seconds()
		s.paced, s.rate = s.paced+1, s.rate+a.rate
	}
}

func (s *site) meanInterval() time.Duration {
	if s.paced == 0 {
		return s.fresh.interval()
	}
	return scale(time.Second, float64(s.paced)/s.rate).Round(time.Microsecond)
}

// limits returns the interval of an address, and spaces the requests of all addresses evenly: the target may count them together,
// and one refusal then arrives before the other addresses earn theirs.
func (s *site) limits(p Pair, proxies int) Limits {
	fresh := s.fresh.interval()
	l := Limits{Interval: fresh}
	if s.isClosed() {
		l.Spacing = s.blocks.current.spacing()
	}
	if a := s.find(p); a != nil {
		s.follow(a)
		l.Interval = a.interval()
	}
	if fresh > 0 && l.Interval > 0 {
		rate := s.rate + float64(max(proxies-s.paced, 0))/fresh.Seconds()
		// Long rests lower the rate, but a proxy that joins must not wait for them.
		l.Spacing = max(l.Spacing, min(scale(time.Second, 1/(slack*rate)), max(fresh, maxOutageSpacing)))
	}
	return l
}

// isClosed reports whether the target refuses all addresses: each has a block, or has had the time for a page.
func (s *site) isClosed() bool {
	o := s.blocks.current
	return o.refusals >= outageAfter && (s.blocked == len(s.addresses) || o.last.Sub(o.began) > max(scale(s.fresh.interval(), alike), firstRest))
}

// note records the time of a request, and returns that since the previous one, without a pause of the crawl.
func (s *site) note(sent time.Time) (gap time.Duration) {
	if !s.sent.IsZero() {
		gap = min(max(sent.Sub(s.sent), 0), max(pauseFactor*s.gap, minPause))
		s.gaps = min(s.gaps+1, 64)
		s.gap += (gap - s.gap) / time.Duration(s.gaps)
	}
	if sent.After(s.sent) {
		s.sent = sent
	}
	return gap
}

// rotation returns the time in which all proxies get a request.
func (s *site) rotation(proxies int) time.Duration {
	return min(s.gap*time.Duration(proxies), maxInterval)
}

// serve records a page, and reports whether it has ended an outage.
func (s *site) serve(a *address, v Visit) (reopened bool) {
	reopened = s.blocks.served(v.Sent, s.isClosed())
	s.noise.pages++
	if gap := s.note(v.Sent); !a.served { // in a large fleet, addresses may never get a second page
		s.fresh = s.fresh.served(gap, v.Configured)
	}
	switch {
	case a.block == nil:
		s.speedUp(a, v)
	case v.Sent.Before(a.rested): // it was under way
		a.addPage()
	default:
		s.recover(a, v)
	}
	a.served, a.allowed = true, a.learner.interval()
	if s.refused {
		s.count(a)
		s.saveIfDue(a, v.Now)
	}
	return reopened
}

// speedUp shortens the interval of an address after a page.
func (s *site) speedUp(a *address, v Visit) {
	paced, progress := a.learner.start > 0, scale(a.note(v.Sent, s.rotation(v.Proxies)), a.zeal)
	if a.addPage(); a.recovered && s.noise.pages < s.calmUntil && scale(a.actual(), alike) > s.refusedAt {
		progress = 0
	}
	if a.learner.horizon > minHorizon && s.noise.hurries(a) {
		a.learner = a.learner.hurried()
	}
	if a.learner = a.learner.served(progress, v.Configured); paced && a.learner.interval() < s.fresh.interval() {
		s.fresh = a.learner
	}
}

// recover ends the block of an address. Only now is its length known, and thereby the mean interval that the target accepts.
func (s *site) recover(a *address, v Visit) {
	blocked := s.blocks.ended(a, v.Sent)
	if blocked < minBlock {
		blocked = 0
	}
	if b := a.block; b.ignored && blocked == 0 {
		a.learner = b.next
	} else {
		a.learner = a.estimate(blocked, s.blocks.usual, v.Configured)
	}
	if blocked > 0 && s.lesson.proxy == a.proxy {
		s.teach(a, a.learner, v.Now)
	}
	s.blocked--
	a.restart(v.Sent, blocked)
	s.save(a, v.Now)
}

// refuse records a refusal, and returns the rest.
func (s *site) refuse(a *address, v Visit, r Refusal) time.Duration {
	s.noise.count(v.Sent)
	if a.block == nil && v.Sent.Before(a.rested) {
		return r.RetryAfter
	}
	if a.block == nil {
		s.slowDown(a, v)
	}
	a.sent = v.Sent
	rest := s.blocks.refused(a, r, v.Now)
	s.count(a)
	s.save(a, v.Now)
	return rest
}

// slowDown begins the block of an address.
func (s *site) slowDown(a *address, v Visit) {
	began := v.Now
	if s.note(v.Sent); s.isClosed() {
		began = s.blocks.current.began // the address has only waited for its turn since
	} else {
		a.note(v.Sent, s.rotation(v.Proxies))
	}
	if !a.served {
		s.strangers++
		a.gap = max(a.gap, s.rotation(v.Proxies), 1)
	}
	s.blocked++
	s.noise.weigh(a, v.Sent)
	a.block = &block{began: began, ignored: s.noise.excuses(a)}
	if a.block.ignored {
		a.block.next = a.learner.hurried()
		return
	}
	next := a.estimate(0, s.blocks.usual, v.Configured)
	a.block.next, s.refusedAt, s.slowed = next, max(a.actual(), v.Configured), v.Now
	if a.cycle.pages < lonePages {
		s.calmUntil = s.noise.pages + min(len(s.addresses), calmPages)
	}
	if s.isNews(a, next, v.Now) {
		s.teach(a, next, v.Now)
	}
}
