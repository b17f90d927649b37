package pace

import (
	"slices"
	"time"

	"github.com/proxyfleet/fleet/internal/decision"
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

// noteQuota counts a page against the quota of its address. Many APIs state what remains of a quota in the headers of each
// response.
//
// TestSecondQuotaSpacesRequests fails without this.
func (s *site) noteQuota(a *address, v Attempt, q Stated) {
	if q.Limit > 0 && s.stated.Limit == 0 {
		s.log.Change("no quota", "quota", decision.Because("the site states a quota of %v, of which %d are left for %v", decision.N(q.Limit, "request"), q.Remaining, q.Reset))
	}
	if q.Limit > 0 {
		s.stated, s.statedAt = q, v.Now
	}
	switch {
	case q.Shared:
		a.quota, a.derived = limit.Quota{}, false
	case q.Limit > 0 && q.Reset > 0 && !v.Now.Before(s.quotasFrom):
		a.quota.Note(q.Limit, q.Remaining, q.Reset, v.InFlight, v.Now)
		a.derived = false
	case a.derived:
		a.quota.Count(a.quota.Window-min(v.Now.Sub(v.Sent), a.quota.Window/2)/2, v.Now)
	case !v.Now.Before(a.quota.Reset.Add(a.quota.Window)): // The site has stopped stating it.
		a.quota = limit.Quota{}
	}
	a.quota.Rotated = !v.Session && len(s.addresses) >= minRotation
}

// minRotation is how many addresses must take turns so that the interval of a quota may exceed the wait of a request.
const minRotation = 4

// quotaSpacing staggers addresses whose quotas are spread thinly. They would otherwise come free together, and requests would wait
// for a whole interval. Some sites allow each address only a few requests in a long window.
func (s *site) quotaSpacing(a *address, v Attempt) time.Duration {
	interval := a.quota.Interval(v.InFlight, v.Now)
	if !a.quota.Rotated || a.quota.Left(v.Now) <= v.InFlight || interval < limit.MaxSpread/2 {
		return 0
	}
	return scale(interval, 1/(meanJitter*float64(max(v.Proxies, minRotation))))
}

// Spent records a refusal that states a spent quota. It reports whether the quotas of the target are believed. If not, the caller
// passes the refusal to [Table.Refused]. A site that enforces its quota refuses until the reset, at any pace.
//
// TestSpentQuota of package lease fails without this.
func (t *Table) Spent(v Attempt, q Stated) (believed bool) {
	s := t.site(v.Target, v.Now)
	defer t.recount(s, len(s.addresses))
	t.markLimiting(s)
	s.stated, s.statedAt = q, v.Now
	if v.Now.Before(s.quotasFrom) && q.Reset < banMemory { // A longer wait would teach a pace that stalls the next window.
		return false
	}
	a := s.address(v)
	why := decision.Because("the site states that a quota of %v is spent", decision.N(q.Limit, "request"))
	s.log.ChangeAddress(a.proxy, "in use", "quota spent", why.For("for %v", q.Reset))
	if q.Shared {
		s.log.Act(decision.Paused, why.For("one client, for %v", q.Reset))
	} else {
		s.log.ActOn(a.proxy, decision.Cooldown, why.For("for %v", q.Reset))
		a.quota.Spend(q.Limit, q.Reset, v.Now)
		a.derived = false
	}
	s.quotasTested = v.Now.Add(max(TTL, q.Reset))
	if a == s.scout.address {
		s.scout.refused = true
		s.postponeScout(decision.Because("the site enforces its quota"), v.Now)
	}
	return true
}

// spentUntil returns the reset of a stated quota, if an interval lasts until then because that is spent.
func (a *address) spentUntil(interval time.Duration, now time.Time) time.Time {
	if a.derived || !a.quota.IsSpent(now) || now.Add(interval).Before(a.quota.Reset) {
		return time.Time{}
	}
	return a.quota.Reset
}

// hurryPause is the least time between two visits of all addresses by Hurry.
const hurryPause = 100 * time.Millisecond

// Hurry stops spreading the stated quotas of a target until their resets, and returns the proxies that this concerns. A site
// allows an address to spend its quota at any speed, so a request need not wait in vain.
//
// TestSpreadingFailsNoShortWait of package lease fails without this.
func (t *Table) Hurry(target string, now time.Time) (proxies []string) {
	s := t.sites[target]
	if s == nil || s.stated.Limit == 0 || now.Sub(s.hurried) < hurryPause {
		return nil
	}
	s.hurried = now
	for _, a := range s.addresses {
		if a.derived {
			continue
		}
		spread := a.quota.Hurry(now)
		if spread {
			proxies = append(proxies, a.proxy)
		}
	}
	slices.Sort(proxies)
	return proxies
}

// shortMemory is how long a short quota holds after its last refusal.
const shortMemory = 10 * time.Minute

// shortQuota is a second limit with a shorter window, which only refusals state.
type shortQuota struct {
	limit    int
	interval time.Duration
	until    time.Time
}

// noteShort takes the Retry-After of a refusal for the window of its quota. A long one may be a penalty instead. Some APIs have a
// limit for each second beside the hourly quota that their pages state.
//
// TestSecondQuotaSpacesRequests fails without this.
func (s *site) noteShort(r Refusal, now time.Time) {
	if r.Limit <= 0 || r.RetryAfter <= 0 || r.RetryAfter > shortWindow || s.stated.Limit > 0 && r.Limit >= s.stated.Limit {
		return
	}
	interval := scale(r.RetryAfter, meanJitter*minSlowdown/float64(r.Limit))
	if r.Limit == s.short.limit && now.Before(s.short.until) { // A Retry-After is only the rest of the window.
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

// showsQuota reports whether a Retry-After has named the end of the window in which an address has had the pages of its cycle.
// Some sites have a quota, but state only its reset, and only when they refuse.
//
// TestALateReportDoesNotLengthenAQuota fails without this.
func (s *site) showsQuota(a *address, now time.Time) bool {
	b := a.block
	named := b.asked && a.backoffEnd.Sub(b.began) >= minBlock
	paced := a.learner.start > 0 && a.blocks > 1 && !a.derived
	return named && a.cycle.pages > 0 && !now.Before(s.quotasFrom) && !paced
}

// deriveQuota takes the pages of the cycle for a quota.
func (a *address) deriveQuota() {
	c, b := a.cycle, a.block
	if a.derived && a.quota.Reset.After(b.began) { // The cycle has had several windows.
		c.began, c.pages = a.quota.Reset.Add(-a.quota.Window), max(a.quota.Limit-a.quota.Left(b.began), 1)
	}
	a.quota, a.derived = limit.Quota{Limit: c.pages, Window: min(max(b.due.Sub(c.began), minBlock), maxSavedBlock)}, true
	mean := a.quota.Window / time.Duration(c.pages)
	a.learner = learner{}.slowed(scale(mean, 1/meanJitter), min(a.gap, mean), a.backoffEnd.Sub(b.began))
}

// dropQuotas ignores the quotas of the site for some time, because it serves more. Addresses go on with their learners. Some sites
// send headers for a quota that they do not enforce.
//
// TestAQuotaThatDoesNotBindHoldsNoProxyBack of package lease fails without this.
func (s *site) dropQuotas(now time.Time) {
	why := decision.Because("the site serves more than its quota")
	s.log.Change("quota", "quota ignored", why)
	s.log.Act(decision.SpedUp, why)
	s.quotasFrom = now.Add(TTL)
	for _, a := range s.addresses {
		a.quota, a.derived = limit.Quota{}, false
	}
}

// DroppedQuotas reports whether a page has just shown that a target serves more than its quotas.
func (t *Table) DroppedQuotas(target string, now time.Time) bool {
	s := t.sites[target]
	return s != nil && s.quotasFrom.Equal(now.Add(TTL))
}

// quota returns the latest stated quota as of a time.
func (s *site) quota(now time.Time) Stated {
	q := s.stated
	q.Reset -= now.Sub(s.statedAt)
	if s.stated.Reset > 0 && q.Reset <= 0 {
		q.Remaining = q.Limit
	}
	q.Reset = max(q.Reset, 0)
	return q
}
