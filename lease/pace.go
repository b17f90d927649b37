package lease

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/proxyfleet/fleet/lease/internal/pace"
)

// restMemory is how long a series of rests lasts at least without a request.
const restMemory = time.Minute

// limits are the interval and the rate in force. Zero is no limit.
type limits struct {
	interval time.Duration
	rate     float64
}

// limitsFor combines a rule with the learned pace.
func (m *Memory) limitsFor(p *member, target string, r *rule) limits {
	if !m.paces.Refuses(p.candidate.paceTarget(target)) || p.candidate.Endpoint.Rotating {
		return limits{r.Interval, r.Rate}
	}
	learned := m.paces.Limits(p.candidate.at(target), max(1, m.index.Healthy()))
	if p.candidate.Fallback || m.gates.isOpen(target) { // a target has one rate, and neither level may slow the other
		learned.Spacing = 0
	}
	return limits{max(r.Interval, learned.Interval), r.rateWith(learned)}
}

// rateWith returns the rate that both the rule and the learned pace allow, or 0 for any.
func (r *rule) rateWith(learned pace.Limits) float64 {
	if learned.Spacing <= 0 {
		return r.Rate
	}
	return min(1/learned.Spacing.Seconds(), cmp.Or(r.Rate, maxRate))
}

// at names the proxy for package pace.
func (c *Candidate) at(target string) pace.Pair {
	return pace.Pair{Target: c.paceTarget(target), Proxy: c.Key, Exit: cmp.Or(c.exitName(), c.Incarnation)}
}

// fallbackPace follows the name of a target in package pace for the fallback proxies, which must not learn from the refusals of
// ordinary ones.
const fallbackPace = " (fallback)"

func (c *Candidate) paceTarget(target string) string {
	if c.Fallback {
		return target + fallbackPace
	}
	return target
}

// at names the proxy of a lease as limitsFor does, even if its exit has changed since the grant. p is nil if the proxy is gone.
func (t *slot) at(p *member, target string) pace.Pair {
	if p == nil {
		return t.granted.at(target)
	}
	return p.candidate.at(target)
}

// visit describes the request that a report is about. p is nil if the proxy is gone.
func (m *Memory) visit(p *member, by *slot, r Report, now time.Time) pace.Visit {
	v := pace.Visit{Pair: by.at(p, r.Target), Now: now, Configured: m.rules.of(r.Target).Interval, Proxies: max(1, m.index.Healthy())}
	if v.Sent = m.sent(by, r, now); by.open != nil {
		by.open.answered = true
	}
	return v
}

// learnFromPage passes a success to the pace of its target. p is nil if the proxy is gone.
func (m *Memory) learnFromPage(p *member, by *slot, r Report, now time.Time) {
	if p == nil || r.Target == "" || by.granted.Endpoint.Rotating {
		return
	}
	v := m.visit(p, by, r, now)
	v.Presumed = !by.reported
	page := m.paces.Served(v, r.Took)
	if page.Reopened && !p.candidate.Fallback {
		m.rates.shorten(r.Target, m.limitsFor(p, r.Target, m.rules.of(r.Target)).rate, now)
	}
	if r.Took > 0 {
		m.lags.set(p, r.Target, page.Lag, now)
	}
}

// presumePage takes a lease without a report for a success, while no client of its target has reported one. A client that reports only
// rate limits would otherwise seem to be refused without end.
func (m *Memory) presumePage(h *held, now time.Time) {
	if !h.reported && m.paces.LacksPages(h.granted.paceTarget(h.target)) && m.rules.of(h.target).Pace == PaceAuto {
		m.learnFromPage(m.members.ofLease(h.slot), h.slot, Report{Target: h.target}, now)
	}
}

// learnsFrom reports whether a refusal changes the pace and starts a rest, instead of the rule's cooldown. last is the latest
// cooldown of its pair, or nil.
func (m *Memory) learnsFrom(p *member, by *slot, r Report, last *cooldown) bool {
	rule := m.rules.of(r.Target)
	switch {
	case r.Target == "", by.granted.Endpoint.Rotating, rule.Pace == PaceFixed:
		return false
	case r.Outcome == RateLimited:
		return r.Detected || rule.Pace == PaceAuto
	case r.Outcome != Banned:
		return r.Detected
	case !r.Detected, rule.ownCooldown:
		return false
	case last != nil && last.outcome == Banned && !last.opened:
		return last.rest
	}
	return m.paces.HasServed(by.at(p, r.Target))
}

// learnFromRefusal passes a refusal to the pace of its target. It returns the rest, or 0 if the last cooldown covers the request.
func (m *Memory) learnFromRefusal(p *member, by *slot, r Report, last *cooldown, now time.Time) time.Duration {
	rule, v := m.rules.of(r.Target), m.visit(p, by, r, now)
	refusal := pace.Refusal{RetryAfter: rule.retryAfter(r.RetryAfter), MaxRest: rule.MaxCooldown}
	switch {
	case last == nil:
	case v.Sent.Before(last.until):
		return refusal.RetryAfter
	case !last.opened && (last.rest || last.outcome == RateLimited):
		refusal.LastRest = last.retryAfter
	}
	rest := m.paces.Refused(v, refusal)
	if p != nil { // the refused request counts, too
		m.usage.extendInterval(p, r.Target, rule, v.Sent.Add(m.limitsFor(p, r.Target, rule).interval))
	}
	return rest
}

// forgetPaces forgets the paces of some targets, and reports whether there were any.
func (m *Memory) forgetPaces(selected func(target string) bool) (found bool) {
	targets := m.paces.Forget(func(name string) bool { return selected(strings.TrimSuffix(name, fallbackPace)) })
	for _, target := range targets {
		m.touched.target(strings.TrimSuffix(target, fallbackPace))
	}
	return len(targets) > 0
}

// LearnedPace is what the store has learned from the refusals of a target.
type LearnedPace struct {
	Target string
	// Interval is the minimum time between two requests of one proxy now. Each proxy has its own; this is their harmonic mean.
	Interval time.Duration
	// RefusedAt is the interval at which the target has last refused, or 0 if that is not known.
	RefusedAt time.Duration
	// Slowed is when an interval was last lengthened.
	Slowed time.Time
	// Confirmed reports whether slowing down has lowered the refusals. Until then the target may have no limit.
	Confirmed bool
	// AtOnce is the number of requests that one proxy may have under way, or 0 for any.
	AtOnce int
	// Quota is the latest one that the target has stated, with Reset counted from now. Interval is 0 if there is only a quota.
	Quota Quota
}

// Paces returns the learned paces of the ordinary proxies, sorted by target. There are at most 4,096.
func (m *Memory) Paces() []LearnedPace {
	var all []LearnedPace
	m.mu.Lock()
	m.advance()
	for _, s := range m.paces.Summaries() {
		if strings.HasSuffix(s.Target, fallbackPace) {
			continue
		}
		all = append(all, LearnedPace{Target: s.Target, Interval: max(m.rules.of(s.Target).Interval, s.Interval), RefusedAt: s.RefusedAt, Slowed: s.Slowed})
	}
	m.unlock()
	slices.SortFunc(all, func(a, b LearnedPace) int { return cmp.Compare(a.Target, b.Target) })
	return all
}
