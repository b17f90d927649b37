package diagnosis

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/proxyfleet/fleet/lease"
	"github.com/proxyfleet/fleet/traffic"
)

// longCooldown separates the cooldown of a ban from the rests by which a pace is learned.
const longCooldown = 2 * time.Minute

// All diagnoses each target that the journal knows or that has cooldowns. The worst state comes first, and in each the
// busiest target. A panic costs what is known about one target, or at worst this result.
func All(j *Journal, store *lease.Memory) []traffic.Diagnosis {
	var all []traffic.Diagnosis
	var facts map[string]*Facts
	j.survives(func() { facts = gather(j, store) })
	for target, f := range facts {
		intact := j.survives(func() {
			j.label(f.Banned)
			j.label(f.Odd.Blocked)
			j.label(f.Unreached)
			j.label(f.Flaky)
			if f.Suspect.OfProxy {
				j.label(f.SuspectProxy)
			}
			all = append(all, Diagnose(*f))
		})
		if !intact {
			j.forget(target)
		}
	}
	states := []traffic.State{traffic.Failing, traffic.Slowed, traffic.Unknown, traffic.Working, traffic.Idle}
	slices.SortFunc(all, func(a, b traffic.Diagnosis) int {
		return cmp.Or(cmp.Compare(slices.Index(states, a.State), slices.Index(states, b.State)), cmp.Compare(b.Requests, a.Requests), cmp.Compare(a.Target, b.Target))
	})
	return all
}

// gather returns the facts by target.
func gather(j *Journal, store *lease.Memory) map[string]*Facts {
	now := time.Now()
	all, available := j.facts(now), store.Availability()
	for target := range available.Cooling {
		if all[target] == nil && target != "" && len(all) < 2*maxTargets {
			all[target] = &Facts{Target: target, Now: now}
		}
	}
	for _, p := range store.Paces() {
		if f := all[p.Target]; f != nil {
			f.Learned = p
		}
	}
	for _, c := range store.ListCooldowns(lease.CooldownFilter{}) {
		if f := all[c.Target]; f != nil && !c.HalfOpen {
			f.addCooldown(c, j)
		}
	}
	rules, gone := RulesByName(store.Rules()), outOfService(store, available)
	for target, f := range all {
		f.Healthy, f.Cooling, f.Rule = available.Healthy, available.Healthy-available.Usable(target), rules.Of(target)
		f.Banned, f.Unreached = slices.DeleteFunc(f.Banned, gone), slices.DeleteFunc(f.Unreached, gone)
		slices.SortFunc(f.Flaky, func(a, b Proxy) int { return strings.Compare(a.Name, b.Name) })
		slices.SortFunc(f.Unreached, func(a, b Proxy) int { return cmp.Or(a.Since.Compare(b.Since), strings.Compare(a.Name, b.Name)) })
	}
	return all
}

// label sets the labels of the proxies that a sentence names.
func (j *Journal) label(proxies []Proxy) {
	var keys []string
	for _, p := range proxies[:min(len(proxies), maxNamed)] {
		keys = append(keys, p.Name)
	}
	if j.Labels != nil && len(keys) > 0 {
		for i, label := range j.Labels(keys...) {
			proxies[i].label = label
		}
	}
}

// outOfService returns a function that reports whether a proxy is missing from the healthy ones. It asks the store once for each.
func outOfService(store *lease.Memory, available lease.Availability) func(Proxy) bool {
	known := map[string]bool{}
	return func(p Proxy) bool {
		if _, ok := known[p.Name]; !ok {
			_, closed := available.Closed[p.Name]
			known[p.Name] = closed || p.Name == lease.DirectKey || !store.Offered(p.Name) || available.Held[p.Name] && !store.View(p.Name).SuspendedUntil.IsZero()
		}
		return known[p.Name]
	}
}

func (f *Facts) addCooldown(c lease.CooldownInfo, j *Journal) {
	past := j.pastOf(c.Target, c.Key)
	p := Proxy{Name: c.Key, Since: c.Since, Until: c.Until, Served: past.served != [witnesses]bool{}}
	switch i := slices.IndexFunc(f.Unreached, func(p Proxy) bool { return p.Name == c.Key }); {
	case i >= 0:
		f.Unreached[i].Until = c.Until
	case c.Outcome == lease.Unreachable && !past.erring:
		f.Unreached = append(f.Unreached, p)
	case c.Outcome != lease.RateLimited && (c.Until.Sub(c.Since) >= longCooldown || !past.detected && !past.erring):
		f.Banned = append(f.Banned, p)
	}
}
