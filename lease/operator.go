package lease

import (
	"cmp"
	"context"
	"iter"
	"slices"
	"time"
)

// CooldownFilter selects cooldowns. The zero value selects all.
type CooldownFilter struct {
	// Key is the key of a proxy. Defaults to all proxies.
	Key string
	// Target is the exact name of a target. Defaults to all targets.
	Target string
}

// CooldownInfo is a cooldown with its proxy and its cause.
type CooldownInfo struct {
	Cooldown
	// Key is the key of the proxy.
	Key string
	// Since and Outcome describe the report that started the window. They are zero if an earlier release has stored it.
	Since   time.Time
	Outcome Outcome
	// InARow is the number of windows without a success in between, including this one.
	InARow int
}

// ListCooldowns returns the selected cooldowns that are cooling or half open, sorted by key and target.
func (m *Memory) ListCooldowns(f CooldownFilter) []CooldownInfo {
	var list []CooldownInfo
	m.mu.Lock()
	now := m.advance()
	for c := range m.selectCooldowns(f) {
		if !c.opened {
			list = append(list, CooldownInfo{c.view(now), c.proxy.candidate.Key, c.since, c.outcome, c.steps})
		}
	}
	m.unlock()
	slices.SortFunc(list, func(a, b CooldownInfo) int { return cmp.Or(cmp.Compare(a.Key, b.Key), cmp.Compare(a.Target, b.Target)) })
	return list
}

// ClearCooldowns deletes the selected cooldowns, so that the next ban counts as a first one. It returns how many of them
// ListCooldowns would have listed. The error is [ErrNotReady] or that of ctx.
func (m *Memory) ClearCooldowns(ctx context.Context, f CooldownFilter) (int, error) {
	if err := m.sync(ctx, maxBacklog); err != nil {
		return 0, err
	}
	n := m.clearCooldowns(f)
	return n, m.sync(ctx, 0)
}

func (m *Memory) clearCooldowns(f CooldownFilter) int {
	m.mu.Lock()
	defer m.unlock()
	now := m.advance()
	before := m.activeCooldowns
	for c := range m.selectCooldowns(f) {
		m.dropCooldown(c)
		m.index.update(c.proxy, now)
		m.waiting.freed(c.proxy)
	}
	m.serve(now)
	return before - m.activeCooldowns
}

func (m *Memory) selectCooldowns(f CooldownFilter) iter.Seq[*cooldown] {
	members := m.members
	if p := members[f.Key]; f.Key != "" {
		members = map[string]*member{f.Key: cmp.Or(p, &member{})}
	}
	return func(yield func(*cooldown) bool) {
		for _, p := range members {
			for _, c := range p.cooldowns {
				if (f.Target == "" || f.Target == c.target) && !yield(c) {
					return
				}
			}
		}
	}
}

// TargetStats sums up the targets of one [Rule], since the store has had a rule of that name.
type TargetStats struct {
	// Name is the name of the rule.
	Name string
	// Grants is the number of leases granted.
	Grants uint64
	// Bans and RateLimits are the numbers of reports of [Banned] and [RateLimited].
	Bans, RateLimits uint64
	// Waits is the number of requests that had to wait, and Waited the total time of the waits that have ended.
	Waits  uint64
	Waited time.Duration
	// Cooling has the sorted keys of the proxies that are cooling or half open for one of the targets.
	Cooling []string
}

// Targets returns the statistics of each rule, sorted by name.
func (m *Memory) Targets() []TargetStats {
	all := m.targetStats()
	for i, s := range all {
		slices.Sort(s.Cooling)
		all[i].Cooling = slices.Compact(s.Cooling)
	}
	slices.SortFunc(all, func(a, b TargetStats) int { return cmp.Compare(a.Name, b.Name) })
	return all
}

func (m *Memory) targetStats() (all []TargetStats) {
	m.mu.Lock()
	defer m.unlock()
	m.advance()
	if len(m.rules.byName) == 0 {
		return nil
	}
	cooling := map[*rule][]string{}
	for c := range m.selectCooldowns(CooldownFilter{}) {
		if r := m.rules.of(c.target); !c.opened && r != m.rules.fallback {
			cooling[r] = append(cooling[r], c.proxy.candidate.Key)
		}
	}
	for _, r := range m.rules.byName {
		s := r.stats
		s.Cooling = cooling[r]
		all = append(all, s)
	}
	return all
}
