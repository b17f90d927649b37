package lease

import (
	"maps"
	"slices"
	"time"

	"github.com/proxyfleet/fleet/lease/internal/index"
)

const (
	// ownerMemory is how long an owner counts after its last request.
	ownerMemory = 10 * time.Minute
	// maxOwners bounds the owners. Further ones count as the unnamed one.
	maxOwners = 512
	// Of an owner's share of the leases, one in reservedPart is kept free for it: at least one lease, and at most maxReserved.
	reservedPart, maxReserved = 4, 8
	// maxAvoided bounds the proxies that are suspended for one owner alone. Further ones are only offered last.
	maxAvoided = 100
)

// owner is a team that shares the store; see Request.Owner.
type owner struct {
	name      string
	open      int               // its open leases
	asked     time.Time         // its last request, or zero if that is longer ago than ownerMemory
	selector  map[string]string // of that request
	suspended []*failures       // the series that may hold only for it
}

// label returns the name of an owner, which may be nil.
func (o *owner) label() string {
	if o == nil {
		return ""
	}
	return o.name
}

// avoided returns the names of the proxies that are suspended for the owner alone. o may be nil.
func (o *owner) avoided() (names []string) {
	if o == nil || len(o.suspended) == 0 {
		return nil
	}
	o.suspended = slices.DeleteFunc(o.suspended, func(f *failures) bool { return !f.suspendsOnly(o) })
	for _, f := range o.suspended {
		names = append(names, f.proxy.candidate.Endpoint.FullName())
	}
	return names
}

// ownerTable keeps one owner from taking the last free leases of the others. It costs nothing while only one asks.
type ownerTable struct {
	byName map[string]*owner
	active []*owner  // those that have asked lately
	due    time.Time // when the first of them may cease to be active, or zero

	index   *index.Index[*member]
	waiting *waitQueue
}

// isShared reports whether several owners have asked lately.
func (t *ownerTable) isShared() bool { return len(t.active) > 1 }

// ask returns the owner of a request, and reports whether that has made the store a shared one.
func (t *ownerTable) ask(r *request, now time.Time) (o *owner, second bool) {
	o = t.find(r.Owner)
	if o.asked.IsZero() {
		t.active = append(t.active, o)
		second = len(t.active) == 2
		t.due = now
	}
	o.asked = now
	if !maps.Equal(o.selector, r.Selector) {
		o.selector = maps.Clone(r.Selector)
	}
	return o, second
}

func (t *ownerTable) find(name string) *owner {
	if len(t.active) == 1 && t.active[0].name == name {
		return t.active[0]
	}
	if t.byName[name] == nil && len(t.byName) >= maxOwners {
		name = ""
	}
	if t.byName[name] == nil {
		t.byName[name] = &owner{name: name}
	}
	return t.byName[name]
}

// expire ends the reserves of the owners that have not asked lately.
func (t *ownerTable) expire(now time.Time) {
	if !t.isShared() || now.Before(t.due) {
		return
	}
	before := len(t.active)
	t.due = now.Add(ownerMemory)
	t.active = slices.DeleteFunc(t.active, func(o *owner) bool { return now.Sub(o.asked) >= ownerMemory })
	for _, o := range t.byName {
		switch end := o.asked.Add(ownerMemory); {
		case now.Before(end):
			t.due = slices.MinFunc([]time.Time{t.due, end}, time.Time.Compare)
		case o.open == 0:
			delete(t.byName, o.name)
		default:
			o.asked = time.Time{}
		}
	}
	if len(t.active) < before {
		t.waiting.wakeRequests()
	}
}

// nextChange returns when a reserve may next end, or the zero time.
func (t *ownerTable) nextChange() time.Time {
	if !t.isShared() {
		return time.Time{}
	}
	return t.due
}

// reserves reports whether a request must leave a free proxy to other owners. It may use the index, and so invalidate its last choice.
func (t *ownerTable) reserves(p *member, r *request, now time.Time) bool {
	others := len(t.active) - 1
	if others < 1 || r.owner == nil || r.owner.open == 0 || p.candidate.MaxLeases-p.open.Len() > others*maxReserved {
		return false
	}
	var checked []map[string]string
	for _, o := range t.active {
		isChecked := func(s map[string]string) bool { return maps.Equal(s, o.selector) }
		if o == r.owner || o.open >= maxReserved || !p.node.Matches(o.selector) || slices.ContainsFunc(checked, isChecked) {
			continue
		}
		checked = append(checked, o.selector)
		if t.isScarce(p, o.selector, r, now) {
			return true
		}
	}
	return false
}

// isScarce reports whether the free leases of the proxies like p with a selector are all reserved for others than the owner of a request.
func (t *ownerTable) isScarce(p *member, selector map[string]string, r *request, now time.Time) bool {
	q := index.Query[*member]{Selector: selector, Fallback: p.candidate.Fallback}
	counts := t.index.CensusFor(&q, now).Counts
	capacity := (counts[index.None] + counts[index.AtCapacity]) * p.candidate.MaxLeases
	each := min(max(capacity/len(t.active)/reservedPart, 1), maxReserved)
	reserved := 0
	for _, o := range t.active {
		if o != r.owner && p.node.Matches(o.selector) {
			reserved += max(each-o.open, 0)
		}
	}
	q.Count = counts[index.None]
	if r.owner.open < each || reserved == 0 || q.Count == 0 || q.Count >= reserved+r.count() {
		return false
	}
	free, _ := t.index.Choose(&q, nil, now)
	vacant := 0
	for _, other := range free {
		vacant += other.candidate.MaxLeases - other.open.Len()
	}
	return vacant < reserved+r.count()
}

// chooseForOwner is chooseAtLevel without the proxies that are suspended for the owner of the request, or reserved for others.
func (m *Memory) chooseForOwner(r *request, fallback bool, now time.Time) ([]*member, *NoMatch) {
	avoided := r.owner.avoided()
	if len(avoided) == 0 && !m.owners.isShared() {
		return m.chooseAtLevel(r, fallback, now)
	}
	narrowed := r.without(avoided...)
	for reserved := 0; ; reserved++ {
		chosen, refusal := m.chooseAtLevel(&narrowed, fallback, now)
		if refusal != nil {
			refusal.include(len(avoided), reserved, len(r.Exclude))
			return nil, refusal
		}
		chosen = slices.Clone(chosen)
		i := slices.IndexFunc(chosen, func(p *member) bool { return m.owners.reserves(p, r, now) })
		if i < 0 {
			return chosen, nil
		}
		m.notices.overShare(r.owner, now)
		if r.Stay > 0 && m.members.ofSession(m.sessions.of(r)) == chosen[i] {
			return nil, &NoMatch{Considered: 1, AtCapacity: 1}
		}
		narrowed = narrowed.without(chosen[i].candidate.Endpoint.FullName())
	}
}

// without returns a copy of a request that excludes further proxies.
func (r *request) without(names ...string) request {
	narrowed := *r
	if len(names) > 0 {
		narrowed.Exclude = slices.Compact(slices.Sorted(slices.Values(slices.Concat(r.Exclude, names))))
	}
	return narrowed
}

// include counts the proxies that the store has excluded for a request as unhealthy or at capacity. The request has excluded so many itself.
func (e *NoMatch) include(suspended, reserved, own int) {
	reserved = min(reserved, e.Excluded)
	suspended = min(suspended, max(e.Excluded-reserved-own, min(e.Excluded-reserved, 1)))
	e.Excluded -= reserved + suspended
	e.Considered += reserved + suspended
	e.AtCapacity += reserved
	e.Unhealthy += suspended
}
