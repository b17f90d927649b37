package diagnosis

import (
	"slices"
	"sort"
	"time"
)

// Whether a limit counts each address or all together decides whether more addresses help. No answer says so, but the choice of the
// refused address does. A limit for each address never refuses one while it serves another that has had more pages over every
// stretch of the past. A common limit refuses whichever comes next. Each refusal that follows a page therefore casts a vote.
const (
	// A target keeps the pages of maxSampled addresses, in maxMarks marks each, and its last maxVotes votes.
	maxSampled, maxMarks, maxVotes = 32, 48, 48
	// A refusal is compared with the last compared pages of each address, once those around it have been reported.
	compared, settleTime = 16, 4 * time.Second
	// jitter is the uncertainty of the time at which the site has got a request.
	jitter = 200 * time.Millisecond
)

// vote is what one refusal shows.
type vote int

const (
	unsettled vote = iota
	level          // another address was served after about as many pages
	blackout       // the same, and then no other was served
	together       // the address has had the most pages, but the others were not served either
	own            // the address has had the most pages, and others were served right after it
	doubtful       // another was served after more pages; the address may be banned, or may have spent its quota elsewhere
	shared         // the same, and the address was served again since
)

// scope collects the votes of a target.
type scope struct {
	addresses map[string]*address
	ballots   []ballot // oldest first
}

type ballot struct {
	of   *address
	sent time.Time
	vote vote
}

// address is the pages of one proxy.
type address struct {
	marks   []mark // oldest first; the older ones are thinned out
	refused bool   // its last answer was a refusal
}

// mark is the time of a page, with its number.
type mark struct {
	at time.Time
	n  int
}

// add takes the result of a request.
func (s *scope) add(proxy string, sent time.Time, served bool, now time.Time) {
	a := s.address(proxy)
	switch {
	case a == nil:
	case served:
		a.addPage(sent)
	case !a.refused:
		a.refused = true
		s.ballots = append(slices.Delete(s.ballots, 0, max(0, len(s.ballots)+1-maxVotes)), ballot{of: a, sent: sent})
	}
	s.settle(now)
}

// address returns nil for a proxy outside of the sample, which takes no late members: it would lack their earlier pages.
func (s *scope) address(proxy string) *address {
	if s.addresses[proxy] == nil && len(s.addresses) < maxSampled {
		if s.addresses == nil {
			s.addresses = map[string]*address{}
		}
		s.addresses[proxy] = &address{}
	}
	return s.addresses[proxy]
}

func (a *address) addPage(sent time.Time) {
	next := mark{sent, 1}
	if n := len(a.marks); n > 0 {
		last := a.marks[n-1]
		if next.n = last.n + 1; sent.Before(last.at) {
			next.at = last.at
		}
	}
	if len(a.marks) == maxMarks {
		a.thin()
	}
	a.marks, a.refused = append(a.marks, next), false
}

// thin drops the mark whose neighbours are closest for their age.
func (a *address) thin() {
	last := a.marks[len(a.marks)-1].n
	gap := func(i int) float64 { return float64(a.marks[i+1].n-a.marks[i-1].n) / float64(last-a.marks[i].n) }
	least := 1
	for i := 2; i < maxMarks-compared; i++ {
		if gap(i) < gap(least) {
			least = i
		}
	}
	a.marks = slices.Delete(a.marks, least, least+1)
}

// before returns the marks before a time.
func (a *address) before(t time.Time) []mark {
	return a.marks[:sort.Search(len(a.marks), func(i int) bool { return !a.marks[i].at.Before(t) })]
}

// pagesUntil returns the number of pages before a time.
func (a *address) pagesUntil(t time.Time) int {
	switch i := len(a.before(t)); i {
	case 0:
		return 0
	case len(a.marks):
		return a.marks[i-1].n
	default:
		from, to := a.marks[i-1], a.marks[i]
		return from.n + int(float64(to.n-from.n-1)*float64(t.Sub(from.at))/float64(to.at.Sub(from.at)))
	}
}

// settle casts the votes that are due.
func (s *scope) settle(now time.Time) {
	for i := len(s.ballots) - 1; i >= 0; i-- {
		if b := &s.ballots[i]; b.vote == unsettled && now.Sub(b.sent) >= settleTime {
			b.vote = s.judge(*b)
		}
	}
}

func (s *scope) judge(b ballot) vote {
	past := b.of.before(b.sent)
	refused := b.sent
	if n := len(past); n >= 2 { // an earlier refusal may not have been reported
		if due := past[n-1].at.Add(past[n-1].at.Sub(past[n-2].at) * 3 / 2); due.Before(b.sent) {
			refused = due
		}
	}
	if len(past) == 0 || s.servedAfterMore(past, refused, func(pages int) int { return 1 + pages/16 }) {
		return doubtful
	}
	switch most, alone := !s.servedAfterMore(past, refused, func(pages int) int { return -pages / 32 }), s.othersServed(b); {
	case most && alone:
		return own
	case most:
		return together
	case alone:
		return level
	}
	return blackout
}

// othersServed reports whether another address was served right after a refusal.
func (s *scope) othersServed(b ballot) bool {
	for _, a := range s.addresses {
		if a != b.of && a.pagesUntil(b.sent.Add(settleTime/2)) > a.pagesUntil(b.sent.Add(jitter)) {
			return true
		}
	}
	return false
}

// servedAfterMore reports whether any address got a page although it had, over every stretch of the past, as many as an address had
// at a refusal, and a margin.
func (s *scope) servedAfterMore(past []mark, refused time.Time, margin func(pages int) int) bool {
	for _, a := range s.addresses {
		for _, page := range a.marks[max(0, len(a.marks)-compared):] {
			fewer := func(m mark) bool {
				pages := past[len(past)-1].n - m.n + 1
				return page.n-1-a.pagesUntil(page.at.Add(-refused.Sub(m.at)-jitter)) < pages+margin(pages)
			}
			if !slices.ContainsFunc(past, fewer) {
				return true
			}
		}
	}
	return false
}

// Scope is the evidence on whose requests the limit of a site counts.
type Scope struct {
	votes [shared + 1]int
	// uneven reports whether some addresses get far more pages than those that share a limit.
	uneven bool
	// widespread reports whether nearly all addresses have been refused.
	widespread bool
}

// evidence counts the votes.
func (s *scope) evidence(now time.Time) (e Scope) {
	s.settle(now)
	sharing, refused := map[*address]bool{}, map[*address]bool{}
	for _, b := range s.ballots {
		refused[b.of] = true
		switch earlier := len(b.of.before(b.sent)); {
		case b.vote == doubtful && earlier < len(b.of.marks):
			e.votes[shared]++
			sharing[b.of] = true
		case b.vote != unsettled && earlier > 0: // an address that was never served is banned
			e.votes[b.vote]++
		}
	}
	e.widespread = 4*len(refused) >= 3*len(s.addresses)
	e.uneven = len(sharing) >= several && s.outdone(sharing, now)
	return e
}

// outdone reports whether two addresses have had far more pages than any of some others.
func (s *scope) outdone(others map[*address]bool, now time.Time) bool {
	most, ahead := 2*several, 0
	for a := range others {
		most = max(most, a.pagesUntil(now))
	}
	for _, a := range s.addresses {
		if 2*a.pagesUntil(now) >= 5*most {
			ahead++
		}
	}
	return ahead >= 2
}

// The thresholds below rather leave the question open than answer it wrongly. TestScopeOfLimits in package leasehttp holds them
// against random sites.

func (s Scope) total() (n int) {
	for _, votes := range s.votes {
		n += votes
	}
	return n
}

func (s Scope) isShared() bool {
	return s.votes[shared] >= 2 && 8*s.votes[shared] >= s.total() || s.votes[shared] > 0 && s.seemsShared()
}

// seemsShared holds, too, for buckets of each address that run empty at the same moment.
func (s Scope) seemsShared() bool {
	weight := 2*s.votes[shared] + s.votes[blackout]
	return weight >= 5 && 3*weight >= s.total()
}

func (s Scope) isOwn() bool {
	v := s.votes
	return v[own] > several && v[own] >= 12*(v[shared]+v[doubtful]) && 2*v[own] >= v[level]+4*v[blackout]
}

// seemsOwn holds, too, for a common limit that is a multiple of the number of addresses.
func (s Scope) seemsOwn() bool {
	v := s.votes
	return v[own]+v[together] >= several && v[shared]+v[doubtful]+v[blackout] == 0 && v[level] <= 2*v[own]
}
