// Package pace learns what each target allows each address, from the pages and the refusals that clients report.
//
// One loop serves every kind of refusal:
//
//   - The address backs off, twice as long after each refusal in a row. An outage teaches nothing (block.go).
//   - The address slows down to the mean interval that the target has accepted from it (estimate.go). Pages then shorten the
//     interval again, more slowly each time that the target refuses at the same one (learner.go).
//   - The other addresses at that pace follow, which spares them the refusal. An address that is never refused leaves the others
//     behind, whether the target counts by address, by network or over all (lesson.go).
//   - A refusal of another kind than that of the limit (kind.go), the ban of a single address (ban.go) and errors that go on at any pace
//     (futility.go) leave no slowdown behind.
//   - A slowdown after bans is tested by one address at full speed, and undone if that is served (bantest.go).
//   - So is a slowdown that has not lowered the share of refusals (chance.go).
//   - A quota that the target states, or that follows from a Retry-After, is spent without refusals (quota.go).
//   - One address runs ahead from time to time, and so shows whether the limit still holds (scout.go).
//
// Clients that do not compare their refusals report chance too. The package recognises that by itself (noise.go).
//
// The times of answers give the speed of an address (speed.go).
//
// Each state changes in one function of state.go, which takes the reason and records it.
//
// The comment of each rule says which behaviour of sites it serves. Where it names a test, that test fails when the rule is turned off.
//
// These words recur:
//
//	address  a proxy with one exit, at one target
//	block    the time from a refusal of an address to its next page
//	backoff  the time without requests that follows each refusal in a block
//	cycle    the pages of an address between two blocks
//	burst    the pages of its first cycle, which show how many the target allows in a row
//	start    the interval after a refusal, which is taken for safe
//	edge     the interval at which the target has refused; pages move the interval from the start to there
//	lesson   the slowdown of one address, as offered to the others
//	outage   refusals without a page for any address
//	spacing  the time between two requests of all addresses together
//
// The package only computes: it has no clock, no lock and no random numbers. The lease store enforces the results.
package pace

import (
	"container/list"
	"time"

	"github.com/proxyfleet/fleet/internal/decision"
	"github.com/proxyfleet/fleet/internal/tables"
)

const (
	// TTL is how long a target or an address is remembered without a report.
	TTL = time.Hour

	// Beyond these numbers the target with the oldest report is forgotten, one without refusals first.
	maxLimiting  = min(1<<12, tables.MaxTargets)
	maxServing   = min(1<<12, tables.MaxTargets)
	maxAddresses = min(110_000, tables.MaxEntries) // of all targets, so that the largest fleet fits at one; each takes up to 650 bytes
)

// Pair is a proxy at a target.
type Pair struct {
	Target, Proxy string
	// Exit stands for the address of the proxy. If it changes, the proxy is new to the target.
	Exit string
}

// Attempt is one request.
type Attempt struct {
	Pair
	// Sent is when the request was allowed, and Now when it is reported.
	Sent, Now time.Time
	// Configured is the interval of the target's rule, or 0.
	Configured time.Duration
	// Proxies is the number of healthy proxies, at least 1.
	Proxies int
	// Presumed marks a page that no client has reported.
	Presumed bool
	// Session reports whether the request stays with its proxy.
	Session bool
	// Follows reports whether a redirect has led to the request.
	Follows bool
	// InFlight counts the requests through the proxy that have no answer yet.
	InFlight int
	// Concurrent counts the other leases that the proxy had when the request was allowed.
	Concurrent int
}

// Table holds what is known about targets. The zero value is ready.
type Table struct {
	// Save receives each change that should outlast the process. It may be nil.
	Save func(Saved)
	// Recorder returns the recorder for the decisions about a target. It may be nil.
	Recorder func(target string) decision.Recorder

	sites             map[string]*site
	serving, limiting list.List // the sites without and with a limit, oldest report first
	addresses         int
}

// Limits are the least times from a request to the next one. Zero is no limit.
type Limits struct {
	// Interval holds for the proxy, and Spacing for all proxies together.
	Interval, Spacing time.Duration
	// MaxConcurrent is how many requests the proxy may have in flight.
	MaxConcurrent int
	// Counted reports whether a quota counts the request, so that the interval changes with each.
	Counted bool
	// Steady is the part of Interval that must also lie between the moments at which requests are sent. A quota counts requests
	// however close they come, so with Counted it is only the interval of a second, shorter limit.
	Steady time.Duration
	// Scout reports whether the proxy runs ahead of its pace, or its refusals need no comparison after a restart.
	Scout bool
	// SpentUntil is the reset of the stated quota that the proxy has spent, or zero.
	SpentUntil time.Time
}

// Limits returns the limits of a request.
func (t *Table) Limits(v Attempt) Limits {
	if s := t.sites[v.Target]; s != nil && s.isLimiting {
		return s.limitsOf(v)
	}
	return Limits{}
}

// Refuses reports whether a target has refused a request or stated a quota, as far as the table remembers.
func (t *Table) Refuses(target string) bool {
	s := t.sites[target]
	return s != nil && s.isLimiting
}

// LacksPages reports whether a target has refused a request, and all its pages so far are presumed.
func (t *Table) LacksPages(target string) bool {
	s := t.sites[target]
	return s != nil && s.isLimiting && !s.hasPages
}

// HasServed reports whether a target has served a page to an address.
func (t *Table) HasServed(p Pair) bool {
	a := t.sites[p.Target].find(p)
	return a != nil && a.served
}

// Page is what follows from a page.
type Page struct {
	// Reopened reports whether the target has refused all addresses until now. The last Spacing is then void.
	Reopened bool
	// Scouts reports whether the address has begun to run at full speed. The last Interval and Spacing are then void.
	Scouts bool
	// Counted is as in [Limits].
	Counted bool
	// Lag is how long the proxy should be offered last, because it is slow. It is 0 if it is not, or if took is unknown.
	Lag time.Duration
}

// Served records a page that took a time to begin, or 0 if that is unknown.
func (t *Table) Served(v Attempt, took time.Duration, q Stated) Page {
	s := t.site(v.Target, v.Now)
	defer t.recount(s, len(s.addresses))
	a := s.address(v)
	s.hasPages = s.hasPages || !v.Presumed
	if q.Limit > 0 {
		t.markLimiting(s)
	}
	reopened := s.serve(a, v, q)
	scouts := (a == s.bans.test.scout && s.bans.test.fetched == 0) || (a == s.chance.scout && s.chance.fetched == 1)
	return Page{Reopened: reopened, Scouts: scouts, Counted: a.quota.Limit > 0, Lag: s.judgeSpeed(a, took, v.Follows)}
}

// Refusal is what the store knows about a refusal.
type Refusal struct {
	Kind RefusalKind
	// RetryAfter is the backoff that the target has asked for, or 0.
	RetryAfter time.Duration
	// LastBackoff is the length of the backoff after which no request has succeeded, or 0.
	LastBackoff time.Duration
	// MaxBackoff bounds the backoff. It must be positive.
	MaxBackoff time.Duration
	// Confirmed reports whether the client has shown that it is not chance.
	Confirmed bool
	// Overtaken has the times of the earlier requests through the proxy that have no answer yet. Refusals often come sooner than pages.
	Overtaken []time.Time
	// Limit is that of the quota which the refusal has stated, or 0.
	Limit int
}

// Refused records a refusal, and returns how long the address should back off. That is only RetryAfter if the request is older than
// the end of its last backoff or block.
func (t *Table) Refused(v Attempt, r Refusal) (backoff time.Duration) {
	s := t.site(v.Target, v.Now)
	defer t.recount(s, len(s.addresses))
	t.markLimiting(s)
	return s.refuse(s.address(v), v, r)
}

// Extend records the Retry-After, or 0, of a request that is older than the end of the last backoff or block.
func (t *Table) Extend(v Attempt, retryAfter time.Duration) {
	a := t.sites[v.Target].find(v.Pair)
	if a == nil {
		return
	}
	t.sites[v.Target].concurrency.check(v, t.sites[v.Target].log)
	t.sites[v.Target].scout.charge(a, v.Now)
	a.strike(v.Now)
	if a.block != nil && retryAfter > 0 && v.Now.Add(retryAfter).After(a.backoffEnd) {
		a.block.asked = true
		a.block.due = v.Sent.Add(retryAfter)
		a.backoffEnd = v.Now.Add(retryAfter)
	}
}

// Unblock forgets the refusals in a row of an address, but keeps its pace. It reports whether there were any.
func (t *Table) Unblock(p Pair) bool {
	s := t.sites[p.Target]
	a := s.find(p)
	if a == nil || a.block == nil {
		return false
	}
	a.learner = a.block.next
	s.setBlock(a, nil, decision.Because("the backoff of an address was ended early"))
	a.backoffEnd = time.Time{}
	a.cycle = cycle{}
	s.outage = outage{}
	s.count(a)
	return true
}

// site returns the site of a target that has a report now.
func (t *Table) site(target string, now time.Time) *site {
	s := t.sites[target]
	if s == nil {
		if t.sites == nil {
			t.sites = map[string]*site{}
		}
		s = &site{table: t, target: target, addresses: map[string]*address{}, cleaned: now}
		if t.Recorder != nil {
			s.log = t.Recorder(target)
		}
		t.sites[target], s.element = s, t.serving.PushBack(s)
	}
	s.reported = now
	t.listOf(s).MoveToBack(s.element)
	return s
}

func (t *Table) listOf(s *site) *list.List {
	if s.isLimiting {
		return &t.limiting
	}
	return &t.serving
}

func (t *Table) markLimiting(s *site) {
	if !s.isLimiting {
		t.serving.Remove(s.element)
		s.isLimiting, s.element = true, t.limiting.PushBack(s)
	}
}

func (t *Table) recount(s *site, before int) { t.addresses += len(s.addresses) - before }

// Trim forgets the targets that have expired or exceed the bounds.
func (t *Table) Trim(now time.Time) {
	t.trim(&t.serving, maxServing, now)
	t.trim(&t.limiting, maxLimiting, now)
}

func (t *Table) trim(sites *list.List, most int, now time.Time) {
	for sites.Len() > 0 {
		s := sites.Front().Value.(*site)
		switch kept := sites.Len() <= most && now.Sub(s.reported) < TTL; {
		case kept && t.addresses <= maxAddresses:
			return
		case kept && s.isLimiting && len(s.addresses) > 0:
			t.dropAddresses(s)
		default:
			t.remove(s)
		}
	}
}

// dropAddresses forgets the addresses of a target. It keeps the pace for new ones, because a few targets of a large fleet can exceed the bound.
func (t *Table) dropAddresses(s *site) {
	t.addresses -= len(s.addresses)
	for _, a := range s.addresses {
		s.drop(a)
	}
	s.addresses = map[string]*address{} // A map never shrinks.
	t.limiting.MoveToBack(s.element)
}

// Forget forgets the selected targets that have refused, and returns them.
func (t *Table) Forget(selected func(target string) bool) (targets []string) {
	for target, s := range t.sites {
		if s.isLimiting && selected(target) {
			s.setPace(learner{}, decision.Because("the pace was cleared, or the rule has changed"))
			t.remove(s)
			targets = append(targets, target)
		}
	}
	return targets
}

func (t *Table) remove(s *site) {
	t.listOf(s).Remove(s.element)
	t.addresses -= len(s.addresses)
	delete(t.sites, s.target)
	s.unsave("", s.saved)
	for _, a := range s.addresses {
		s.unsave(a.proxy, a.saved)
	}
}

// Summary describes the pace of a target.
type Summary struct {
	Target string
	// Interval is the harmonic mean over the addresses that have one.
	Interval time.Duration
	// RefusedAt is the interval of the latest slowdown, and Slowed its time.
	RefusedAt time.Duration
	Slowed    time.Time
	// Confirmed reports whether refusals have ended with a slowdown, and come back with the speed.
	Confirmed     bool
	MaxConcurrent int
	Quota         Stated
}

// Summaries describes the targets that have a pace or a quota, in any order.
func (t *Table) Summaries(now time.Time) (all []Summary) {
	for e := t.limiting.Front(); e != nil; e = e.Next() {
		if s := e.Value.(*site); s.meanInterval() > 0 || s.stated.Limit > 0 || s.concurrency.most > 0 {
			all = append(all, Summary{s.target, s.meanInterval(), s.refusedAt, s.slowed, s.slowdowns > 1 || s.scout.refused, s.concurrency.most, s.quota(now)})
		}
	}
	return all
}
