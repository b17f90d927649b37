package lease

import (
	"slices"
	"time"
)

// choose returns the proxies for a request: the preferred one, if any, and then the first free ones in the order of the policy.
// The slice is valid until the next call.
func (x *index) choose(r *Request, o *order, preferred *member, now time.Time) ([]*member, *NoMatch) {
	x.chosen = x.chosen[:0]
	if preferred != nil {
		x.chosen = append(x.chosen, preferred)
	}
	s := scope{r.Selector, x.laneTarget(r.Target), o}
	l, exact := x.find(s, now)
	if !exact {
		cost := x.having(x.narrowest(r.Selector)) // of building a lane for the request
		if cost == 0 {
			return nil, &NoMatch{}
		}
		skipped := x.pick(r, l, false, cost, now)
		if len(x.chosen) == r.count() && !worthBuilding(skipped, cost) {
			return x.chosen, nil
		}
		l = x.build(s, now)
	}
	if x.pick(r, l, true, 0, now); len(x.chosen) < r.count() {
		return nil, x.refusal(l, r, now)
	}
	return x.chosen, nil
}

// pick adds proxies of a lane to x.chosen until the request has enough. In a lane that is not exact it skips those that do not
// suit the request, and stops after maxSkipped of them.
func (x *index) pick(r *Request, l *lane, exact bool, maxSkipped int, now time.Time) (skipped int) {
	x.cursor.begin(l)
	for len(x.chosen) < r.count() && skipped <= maxSkipped {
		switch p := x.cursor.next(); {
		case p == nil:
			return skipped
		case r.excludes(p): // a lane of its own would have it too
		case !exact && !p.suits(r, now):
			skipped++
		case len(x.chosen) == 0, !slices.Contains(x.chosen, p) && !p.sharesTrial(x.chosen, r.Target):
			x.chosen = append(x.chosen, p)
			if !p.demoted() {
				l.front = l.ready[x.cursor.last].rank
			}
		}
	}
	return skipped
}

// refusal returns why a lane has too few ready proxies for a request.
func (x *index) refusal(l *lane, r *Request, now time.Time) *NoMatch {
	counts, excluded := l.counts, 0
	for _, name := range r.Exclude {
		for p := x.names[name]; p != nil; p = p.namesake.next {
			if p.matches(r.Selector) {
				o, _ := p.obstacle(l.target, now)
				counts[o]--
				excluded++
			}
		}
	}
	e := &NoMatch{Considered: len(l.entries) - excluded, Unhealthy: counts[unhealthy], AtCapacity: counts[atCapacity] + counts[paced],
		InCooldown: counts[inCooldown], Eligible: counts[none], Paced: counts[paced], Excluded: excluded}
	if free := l.blocked.NextExcept(func(e *entry) bool { return r.excludes(e.proxy) }); !free.IsZero() {
		e.RetryAfter = free.Sub(now)
	}
	return e
}
