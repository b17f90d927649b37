package pace

import (
	"time"

	"github.com/proxyfleet/fleet/internal/decision"
)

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
	// Reach names the host or section that the pace applies to, as in [Table.SetReach]. It is set only without a Proxy.
	Reach string
	// Gone deletes it. Only Target and Proxy are then set.
	Gone bool
	// Interval falls to Edge within Horizon. All are 0 if there is no pace.
	Interval, Edge, Horizon time.Duration
	// Block is how long the blocks of the target last, or 0.
	Block time.Duration
	// Strikes is the number of recent refusals of the address that the target may count towards a ban.
	Strikes int
	// Struck is when the backoff after the last of those has ended.
	Struck time.Time
	// Slowed is the time of the latest slowdown, and At that of the save.
	Slowed, At time.Time
}

// SetReach keeps a text with the pace of a target, by which the caller knows the requests that the pace is for. The text is saved and
// forgotten with the pace.
func (t *Table) SetReach(target, text string, now time.Time) {
	s := t.site(target, now)
	changed := s.reach != text
	s.reach = text
	if changed && !s.saved.IsZero() {
		s.saveFresh(now)
	}
}

// Reach returns the text of [Table.SetReach], or "".
func (t *Table) Reach(target string) string {
	if s := t.sites[target]; s != nil {
		return s.reach
	}
	return ""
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
	s.usualBlock = min(max(saved.Block, 0), maxSavedBlock)
	s.slowed = saved.Slowed
	s.refusedAt = l.edge
	s.bans.restored = s.bans.restored || l.start > 0
	if saved.Proxy == "" {
		why := decision.Because("an earlier run has learned this pace")
		s.setPace(l, why)
		s.saved = saved.At
		s.reach = saved.Reach
		s.postponeScout(why, saved.At)
		return
	}
	a := s.address(Attempt{Pair: saved.Pair, Now: saved.At})
	a.learner = l
	a.served = true
	a.blocks = 1
	a.sent = saved.At
	a.saved = saved.At
	if saved.Strikes > 0 && l.start > 0 {
		s.restoreStrikes(a, saved)
	}
	s.count(a)
}

// restoreStrikes keeps an address away from a ban, because the target has not forgotten its refusals. Its bucket may have filled
// since, which hides a pace that is too quick for one burst.
//
// TestStrikesExpireOverShortRuns fails without this.
func (s *site) restoreStrikes(a *address, saved Saved) {
	a.strikes = min(saved.Strikes, banStrikes)
	a.backoffEnd = saved.Struck
	a.lessonsLeft = lessonsPerRefusal
	a.learner = a.learner.outlasting(firstPages)
	if end := saved.Struck.Add(banMemory); end.After(s.trustedUntil) {
		s.trustedUntil = end
	}
}

// trustsRefusals reports whether refusals need no comparison. A new process knows the pace, but would spend the addresses' last
// strikes on confirming the limit again. A site goes on counting them while the crawler restarts.
//
// TestStrikesExpireOverShortRuns fails without this.
func (s *site) trustsRefusals(now time.Time) bool { return now.Before(s.trustedUntil) && !s.tolerant }

func (s *site) saveIfDue(a *address, now time.Time) {
	if !a.saved.IsZero() && now.Sub(a.saved) >= saveInterval {
		s.save(a, now)
	} else if now.Sub(s.saved) >= saveInterval {
		s.saveFresh(now)
	}
}

// save saves the site, and the address unless the target has never served it.
func (s *site) save(a *address, now time.Time) {
	s.saveFresh(now)
	if !a.served {
		return
	}
	a.saved = now
	l := a.learner
	if a.block != nil && s.lesson.final && !s.lesson.void { // A page has shown that there is no outage.
		l = a.block.next
	}
	saved := Saved{Pair: Pair{s.target, a.proxy, a.exit}, At: now}
	if s.banMargin(a, now) < 1 {
		saved.Strikes = a.strikes
		saved.Struck = a.backoffEnd
	}
	s.write(saved, l)
}

// saveBlocked saves the site, and the paces with which its blocked addresses will return.
func (s *site) saveBlocked(now time.Time) {
	s.saveFresh(now)
	for _, a := range s.addresses {
		if a.block != nil && a.served {
			s.save(a, now)
		}
	}
}

func (s *site) saveFresh(now time.Time) {
	s.saved = now
	s.write(Saved{Pair: Pair{Target: s.target}, Reach: s.reach, At: now}, s.fresh)
}

// write completes a save with a pace, and passes it on.
func (s *site) write(saved Saved, l learner) {
	if s.table.Save == nil {
		return
	}
	saved.Interval = l.interval()
	saved.Block = s.usualBlock
	saved.Slowed = s.slowed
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
