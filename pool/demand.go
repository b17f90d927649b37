package pool

import (
	"cmp"
	"math"
	"slices"
	"time"

	"github.com/proxyfleet/fleet/lease"
	"github.com/proxyfleet/fleet/proxy"
)

// elastic holds the pools that follow demand, and the attributes of their members.
type elastic struct {
	pools      []*Pool
	attributes []map[string]string
	grows      []bool
	starting   []map[string]string // the attributes of the pools that are not stalled
}

func elasticPools(pools []*Pool, states map[proxy.Key]*state) (e elastic) {
	for _, p := range pools {
		if p.Spec.Demand == nil || p.Spec.Paused || p.Deleting || Validate(p.Spec) != nil {
			continue
		}
		attributes, g := p.Spec.memberSpec(p.Name, "").Attributes, cmp.Or(states[p.Key], &state{}).growth
		e.pools, e.attributes, e.grows = append(e.pools, p), append(e.attributes, attributes), append(e.grows, canGrow(p, g))
		if g != stalled {
			e.starting = append(e.starting, attributes)
		}
	}
	return e
}

// assign gives each demand to the first matching pool that can grow. The matching pools before it get it too, so that they show
// their limit.
func (e elastic) assign(demand []lease.Demand) map[proxy.Key][]lease.Demand {
	assigned := map[proxy.Key][]lease.Demand{}
	for _, d := range demand {
		for i, p := range e.pools {
			if !d.Matches(e.attributes[i]) {
				continue
			}
			if assigned[p.Key] = append(assigned[p.Key], d); e.grows[i] {
				break
			}
		}
	}
	return assigned
}

// growth reports whether the places and the budget of a pool allow another Ready member.
type growth int

const (
	possible growth = iota // a member is on its way, or can be added
	delayed                // until a leaving member is gone
	stalled                // the budget is spent, or all places stay taken
)

func growthOf(f *facts) growth {
	room := int(f.spec.MaxInstances) - len(f.members)
	switch {
	case slices.ContainsFunc(f.members, func(m member) bool { return m.coming(f.now) }):
		return possible
	case f.pool.Status.createsLeft(&f.spec, f.now) <= 0:
		return stalled
	case room > 0:
		return possible
	case room+count(f.members, func(m member) bool { return m.leaving() }) > 0:
		return delayed
	}
	return stalled
}

// canGrow reports whether more members of a pool may soon be Ready.
func canGrow(p *Pool, g growth) bool {
	blocked := []string{reasonNoCapacity, reasonCreatesPerHour, reasonTemplateFails, reasonWriteFailed}
	return g == possible && p.Status.Ready < int(p.Spec.MaxInstances) && !slices.Contains(blocked, p.Status.Condition(Limited).Reason)
}

// need returns how many members the open leases and the unmet requests call for.
func need(f *facts, demand []lease.Demand, s *state) int {
	var least, ready, broken int
	for i := range f.members {
		m := &f.members[i]
		if !m.load.Ended.Before(s.sampled) {
			least = 1 // its leases may all fall between samples
		}
		if m.ready() {
			ready++
		} else if m.broken() {
			broken++
		}
	}
	load, capacity := s.load, int(f.spec.Template.MaxLeases)
	for _, d := range demand {
		load += float64(d.Waiting) / float64(min(capacity, cmp.Or(d.MaxPerProxy, capacity)))
		least = max(least, broken+min(d.Proxies, ready+1)) // retries multiply refusals, so they add one member at a time
	}
	const rounding = 1e-10
	return max(least, int(math.Ceil(load*100/float64(100-*f.spec.Demand.Free)-rounding)))
}

// peaks holds each need that no later one has reached, oldest first.
type peaks []peak

type peak struct {
	need int
	at   time.Time
}

// add records a need, and returns the highest within the last window.
func (p *peaks) add(need int, now time.Time, window time.Duration) int {
	*p = slices.DeleteFunc(*p, func(old peak) bool { return old.need <= need || now.Sub(old.at) >= window })
	*p = append(*p, peak{need, now})
	return (*p)[0].need
}
