package pace

import "time"

// Hasten gives the addresses of a target a mean time between requests, unless they are faster, because others have left. If the
// target counts all addresses together, the remaining ones could otherwise take an hour to find the rate that it has accepted. If it
// does not, it refuses them, and they slow down again.
func (t *Table) Hasten(target string, gap time.Duration) {
	s, start := t.sites[target], scale(gap, 1/meanJitter)
	if s == nil || !s.refused || start < 2*minInterval {
		return
	}
	for _, a := range s.addresses {
		if s.follow(a); a.interval() <= start {
			continue
		}
		l := learner{start: start, edge: scale(start, 1/minSlowdown), horizon: max(a.learner.horizon, minHorizon)}
		if a.block != nil {
			a.block.next = l
		}
		a.learner, a.allowed, a.gap, a.doubt.best = l, start, 0, 0
		a.cycle.length, a.cycle.rest = scale(start, a.cycle.weight), 0
		s.count(a)
	}
}
