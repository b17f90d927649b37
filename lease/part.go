package lease

import (
	"cmp"
	"slices"
	"time"

	"github.com/proxyfleet/fleet/internal/limit"
)

// Inside the store a part is a target of its own, under a key from limit.Part. It has its own pace, quotas, backoffs and wait queue,
// and shares the rule and the bans of the whole target. Callers see only the name of that.

// sharedBlock is the length from which the backoff after a block holds for all parts.
const sharedBlock = 2 * time.Minute

// keyOf returns the key of a part. The limits of a rule count all requests to a target together, so they leave it undivided.
func (m *Memory) keyOf(target, part string) string {
	if part == "" {
		return target
	}
	if r := m.rules.of(target); r.limitsProxies() || r.Rate > 0 || r.Pace == PaceFixed {
		return target
	}
	return limit.Part(target, part)
}

// enterPart replaces the target of a request with the key of its part.
func (m *Memory) enterPart(r *Request) {
	if r.Part != "" {
		m.mu.Lock()
		defer m.mu.Unlock()
		r.Target = m.keyOf(r.Target, r.Part)
	}
}

// wholeBan returns the cooldown that a part shares with its target, or nil.
func (e *exit) wholeBan(key string) *cooldown {
	target := limit.Whole(key)
	if len(target) == len(key) {
		return nil
	}
	if c := e.cooldowns[target]; c != nil && isShared(c.rest, c.outcome, c.retryAfter) {
		return c
	}
	return nil
}

// isShared reports whether a cooldown holds for all parts of its target.
func isShared(backoff bool, outcome Outcome, length time.Duration) bool {
	return !backoff || (outcome == Banned && length >= sharedBlock)
}

// tightestParts keeps one pace for each target, that of the part which allows least. The result is sorted by target.
func tightestParts(all []LearnedPace) []LearnedPace {
	spent := func(p LearnedPace) time.Duration {
		if p.Quota.Remaining > 0 {
			return 0
		}
		return p.Quota.Reset
	}
	slices.SortFunc(all, func(a, b LearnedPace) int {
		return cmp.Or(cmp.Compare(a.Target, b.Target), cmp.Compare(spent(b), spent(a)), cmp.Compare(b.Interval, a.Interval),
			cmp.Compare(a.Quota.Remaining, b.Quota.Remaining))
	})
	return slices.CompactFunc(all, func(a, b LearnedPace) bool { return a.Target == b.Target })
}

// wholeObserver tells an Observer the targets in place of the keys of their parts.
type wholeObserver struct{ to Observer }

func (o wholeObserver) Granted(key string, proxy *Candidate) { o.to.Granted(limit.Whole(key), proxy) }
func (o wholeObserver) WaitBegan(key string, why NoMatch)    { o.to.WaitBegan(limit.Whole(key), why) }
func (o wholeObserver) WaitEnded(key string)                 { o.to.WaitEnded(limit.Whole(key)) }

func (o wholeObserver) Reported(proxy *Candidate, r Report, sent time.Time) {
	r.Target = limit.Whole(r.Target)
	o.to.Reported(proxy, r, sent)
}

func (o wholeObserver) Refused(r Request, why NoMatch) {
	r.Target = limit.Whole(r.Target)
	o.to.Refused(r, why)
}
