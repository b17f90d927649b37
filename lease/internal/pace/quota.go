package pace

import (
	"time"

	"github.com/proxyfleet/fleet/internal/limit"
)

// Stated is a quota as an answer states it. The zero value is none.
type Stated struct {
	Limit, Remaining int
	// Reset is the time until it is renewed, or 0 if that is unknown.
	Reset time.Duration
	// Shared reports whether it belongs to a client instead of the address.
	Shared bool
}

// noteQuota counts a page against the quota of its address.
func (s *site) noteQuota(a *address, v Visit, q Stated) {
	if q.Limit > 0 {
		s.stated, s.statedAt = q, v.Now
	}
	switch {
	case q.Shared:
		a.quota, a.derived = limit.Quota{}, false
	case q.Limit > 0 && q.Reset > 0 && !v.Now.Before(s.quotasFrom):
		a.quota.Note(q.Limit, q.Remaining, q.Reset, v.UnderWay, v.Now)
		a.derived = false
	case a.derived:
		a.quota.Note(a.quota.Limit, a.quota.Limit-1, a.quota.Window-min(v.Now.Sub(v.Sent), a.quota.Window/2)/2, v.UnderWay, v.Now)
	case !v.Now.Before(a.quota.Reset.Add(a.quota.Window)): // the site has stopped stating it
		a.quota = limit.Quota{}
	}
}

// shortMemory is how long a short quota holds after its last refusal.
const shortMemory = 10 * time.Minute

// shortQuota is a second limit with a shorter window, which only refusals state.
type shortQuota struct {
	limit    int
	interval time.Duration
	until    time.Time
}

// noteShort takes the Retry-After of a refusal for the window of its quota. A long one may be a penalty instead.
func (s *site) noteShort(r Refusal, now time.Time) {
	if r.Limit <= 0 || r.RetryAfter <= 0 || r.RetryAfter > shortWindow || s.stated.Limit > 0 && r.Limit >= s.stated.Limit {
		return
	}
	interval := scale(r.RetryAfter, meanJitter*minSlowdown/float64(r.Limit))
	if r.Limit == s.short.limit && now.Before(s.short.until) { // a Retry-After is only the rest of the window
		interval = max(interval, s.short.interval)
	}
	s.short = shortQuota{r.Limit, interval, now.Add(shortMemory)}
}

// within returns the interval for an address whose pages state a larger quota. It leaves the time to spend all of that.
func (q shortQuota) within(long limit.Quota, now time.Time) time.Duration {
	if long.Limit <= q.limit || !now.Before(q.until) {
		return 0
	}
	return min(q.interval, long.Window/time.Duration(2*long.Limit))
}

// derive takes the pages of a cycle for a quota, if a Retry-After has named the end of their window.
func (s *site) derive(a *address, now time.Time) bool {
	c, b := a.cycle, a.block
	if !b.asked || a.rested.Sub(b.began) < minBlock || c.pages == 0 || now.Before(s.quotasFrom) || a.learner.start > 0 && a.blocks > 1 && !a.derived {
		return false
	}
	if a.derived && a.quota.Reset.After(b.began) { // the cycle has had several windows
		c.began, c.pages = a.quota.Reset.Add(-a.quota.Window), max(a.quota.Limit-a.quota.Left(b.began), 1)
	}
	a.quota, a.derived = limit.Quota{Limit: c.pages, Window: min(max(b.due.Sub(c.began), minBlock), maxSavedBlock)}, true
	mean := a.quota.Window / time.Duration(c.pages)
	a.learner = learner{}.slowed(scale(mean, 1/meanJitter), min(a.gap, mean), a.rested.Sub(b.began))
	return true
}

// dropQuotas ignores the quotas of the site for some time, because it serves more. Addresses go on with their learners.
func (s *site) dropQuotas(now time.Time) {
	s.quotasFrom = now.Add(TTL)
	for _, a := range s.addresses {
		a.quota, a.derived = limit.Quota{}, false
	}
}

// quota returns the latest stated quota as of a time.
func (s *site) quota(now time.Time) Stated {
	q := s.stated
	if q.Reset -= now.Sub(s.statedAt); s.stated.Reset > 0 && q.Reset <= 0 {
		q.Remaining = q.Limit
	}
	q.Reset = max(q.Reset, 0)
	return q
}
