package pace

import "time"

const (
	// saveInterval is the least time between two saves of a pace that only pages have changed.
	saveInterval = time.Minute
	// maxSavedBlock keeps a damaged save from overflowing computed times.
	maxSavedBlock = 365 * 24 * time.Hour
)

// Saved is the pace of an address that a target has refused or, without a Proxy, that of all others. It replaces the previous one
// of its target and proxy.
type Saved struct {
	Pair
	// Gone deletes it. Only Target and Proxy are then set.
	Gone bool
	// Interval falls to Edge within Horizon. All are 0 if there is no pace.
	Interval, Edge, Horizon time.Duration
	// Block is how long the blocks of the target last, or 0.
	Block time.Duration
	// Slowed is the time of the latest slowdown, and At that of the save.
	Slowed, At time.Time
}

// Restore adds what an earlier process has saved, oldest first. It drops an interval that cannot be right.
func (t *Table) Restore(saved Saved) {
	s := t.site(saved.Target, saved.At)
	defer t.recount(s, len(s.addresses))
	t.markLimiting(s)
	var l learner
	if saved.Interval >= minInterval && saved.Edge > 0 && saved.Edge <= saved.Interval && saved.Horizon > 0 {
		l = learner{start: min(saved.Interval, maxInterval), edge: min(saved.Edge, maxInterval), horizon: min(saved.Horizon, maxHorizon)}
		l.eased = saved.Block >= minBlock
	}
	s.usualBlock, s.slowed, s.refusedAt = min(max(saved.Block, 0), maxSavedBlock), saved.Slowed, l.edge
	if saved.Proxy == "" {
		s.fresh, s.saved = l, saved.At
		s.scout.postpone(saved.At)
		return
	}
	a := s.address(Visit{Pair: saved.Pair, Now: saved.At})
	a.learner, a.served, a.blocks, a.sent, a.saved = l, true, 1, saved.At, saved.At
	s.count(a)
}

func (s *site) saveIfDue(a *address, now time.Time) {
	if !a.saved.IsZero() && now.Sub(a.saved) >= saveInterval {
		s.save(a, now)
	} else if now.Sub(s.saved) >= saveInterval {
		s.saveFresh(now)
	}
}

// save saves the site, and the address unless the target has never served it.
func (s *site) save(a *address, now time.Time) {
	if s.saveFresh(now); !a.served {
		return
	}
	a.saved = now
	s.write(Pair{s.target, a.proxy, a.exit}, a.learner, now)
}

func (s *site) saveFresh(now time.Time) {
	s.saved = now
	s.write(Pair{Target: s.target}, s.fresh, now)
}

func (s *site) write(p Pair, l learner, now time.Time) {
	if s.table.Save == nil {
		return
	}
	saved := Saved{Pair: p, Interval: l.interval(), Block: s.usualBlock, Slowed: s.slowed, At: now}
	if saved.Interval > 0 {
		saved.Edge, saved.Horizon = min(l.edge, scale(saved.Interval, 1/minSlowdown)), max(l.horizon-l.progress, l.horizon/2)
	}
	s.table.Save(saved)
}

// unsave deletes the pace of a proxy, if that was ever saved.
func (s *site) unsave(proxy string, saved time.Time) {
	if s.table.Save != nil && !saved.IsZero() {
		s.table.Save(Saved{Pair: Pair{Target: s.target, Proxy: proxy}, Gone: true})
	}
}
