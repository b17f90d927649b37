package lease

import (
	"container/list"
	"maps"
	"math/rand/v2"
	"time"
)

// index finds free proxies without visiting all of them. It consists of lanes.
//
// The lane of all proxies always exists. A request with a selector or a restricted target uses it and skips the proxies that
// do not suit. Once such requests have skipped, on average, as many proxies as a lane of their own costs to build, the index
// builds one. It drops a lane whose updates since its last use have cost more than building it.
//
// The total number of entries is bounded. Beyond the bound the index drops lanes that were not used recently.
type index struct {
	bounds     bounds
	all        *lane
	lanes      map[string]*lane // the others, by key
	order      list.List        // of lanes; the last is dropped first
	entries    int              // in lanes
	groups     map[attribute]*group
	names      nameTable
	restricted map[string]int // by target, the number of cooldowns and usages

	// Buffers that are reused between calls.
	scratch []byte
	chosen  []*member
	cursor  cursor
}

// bounds limit the lanes.
type bounds struct {
	perProxy int // entries per proxy; one takes about 100 bytes
	fewest   int // entries allowed however small the fleet is
	idle     int // minimum number of updates before an unused lane is dropped
}

// emptyLane is the memory of an empty lane, measured in entries.
const emptyLane = 8

// attribute is one attribute of a proxy. Every proxy has the zero attribute.
type attribute struct{ key, value string }

// group holds the proxies with an attribute, and lanes whose selectors ask for it. Each lane is in exactly one group.
type group struct {
	members  map[*member]struct{}
	lanes    map[*lane]struct{}
	interned map[string]string // the attributes of a recent member
}

func newIndex() index {
	return index{
		bounds:     bounds{perProxy: 32, fewest: 1 << 16, idle: 256},
		all:        &lane{},
		lanes:      map[string]*lane{},
		groups:     map[attribute]*group{},
		names:      nameTable{},
		restricted: map[string]int{},
	}
}

// find returns the smallest lane that has all proxies for a request. It is exact if all its ready proxies suit the request.
func (x *index) find(s scope, now time.Time) (l *lane, exact bool) {
	if l := x.lane(s); l != nil {
		return l, true
	}
	if s.target != "" {
		if l := x.lane(scope{selector: s.selector, order: s.order}); l != nil {
			return l, false
		}
	}
	return x.laneFor(scope{order: s.order}, now), len(s.selector) == 0 && s.target == ""
}

// laneFor returns the lane of a scope, and builds it if there is none.
func (x *index) laneFor(s scope, now time.Time) *lane {
	if l := x.lane(s); l != nil {
		return l
	}
	return x.build(s, now)
}

// restrict adds n to the number of restrictions of a target.
func (x *index) restrict(target string, n int) {
	if x.restricted[target] += n; x.restricted[target] == 0 {
		delete(x.restricted, target)
	}
}

// laneTarget returns the target if it is restricted. All other targets share the lanes of the empty one.
func (x *index) laneTarget(target string) string {
	if x.restricted[target] == 0 {
		return ""
	}
	return target
}

// lane returns the lane of a scope and marks it as used, or returns nil.
func (x *index) lane(s scope) *lane {
	if len(s.selector) == 0 && s.target == "" && s.order == nil {
		return x.all
	}
	x.scratch = s.appendKey(x.scratch[:0])
	l := x.lanes[string(x.scratch)]
	if l != nil {
		l.idle, l.used = 0, true
	}
	return l
}

// narrowest returns the rarest attribute of a selector.
func (x *index) narrowest(selector map[string]string) (rarest attribute) {
	fewest := x.having(rarest)
	for k, v := range selector {
		if a := (attribute{k, v}); x.having(a) <= fewest {
			rarest, fewest = a, x.having(a)
		}
	}
	return rarest
}

// intern returns a copy of attributes that must not be modified. Many proxies have equal ones, so it tries that of another proxy.
func (x *index) intern(attributes map[string]string) map[string]string {
	if g := x.groups[x.narrowest(attributes)]; g != nil && len(attributes) > 0 {
		if !maps.Equal(g.interned, attributes) {
			g.interned = maps.Clone(attributes)
		}
		return g.interned
	}
	return maps.Clone(attributes)
}

// having returns how many proxies have an attribute.
func (x *index) having(a attribute) int {
	if s := x.groups[a]; s != nil {
		return len(s.members)
	}
	return 0
}

// worthBuilding reports whether a request should build a lane. Deciding at random needs no counter per selector.
func worthBuilding(skipped, cost int) bool { return skipped > 0 && rand.IntN(cost+1) < skipped }

// build builds the lane of a scope. If the index has no room, the lane is valid only until the next change.
func (x *index) build(s scope, now time.Time) *lane {
	s.selector = maps.Clone(s.selector)
	l := &lane{scope: s, key: string(s.appendKey(nil)), shared: x.narrowest(s.selector)}
	g := x.group(l.shared)
	for p := range g.members {
		if p.matches(s.selector) {
			l.addProxy(p, now)
		}
	}
	g.lanes[l] = struct{}{}
	x.lanes[l.key] = l
	l.element = x.order.PushFront(l)
	x.entries += len(l.entries) + emptyLane
	x.shrink()
	return l
}

// shrink drops lanes until the index is within its bounds. It spares lanes with waiting requests, and gives recently used ones
// a second chance.
func (x *index) shrink() {
	for tries := 2 * x.order.Len(); tries > 0 && x.entries > max(x.bounds.fewest, x.bounds.perProxy*len(x.all.entries)); tries-- {
		l := x.order.Back().Value.(*lane)
		if l.used || l.queues.Len() > 0 {
			l.used = false
			x.order.MoveToFront(l.element)
		} else {
			x.drop(l)
		}
	}
}

// drop removes a lane from the index.
func (x *index) drop(l *lane) {
	delete(x.lanes, l.key)
	x.order.Remove(l.element)
	x.entries -= len(l.entries) + emptyLane
	s := x.groups[l.shared]
	delete(s.lanes, l)
	x.dropIfEmpty(l.shared, s)
	for _, e := range l.entries {
		e.proxy.dropEntry(e)
	}
}

// dropOrdered drops the lanes that have the policy of a rule.
func (x *index) dropOrdered() {
	for _, l := range x.lanes {
		if l.order != nil {
			x.drop(l)
		}
	}
}

// kept reports whether the index still updates a lane.
func (x *index) kept(l *lane) bool { return l == x.all || x.lanes[l.key] == l }

func (x *index) group(a attribute) *group {
	s := x.groups[a]
	if s == nil {
		s = &group{members: map[*member]struct{}{}, lanes: map[*lane]struct{}{}}
		x.groups[a] = s
	}
	return s
}

func (x *index) dropIfEmpty(a attribute, s *group) {
	if len(s.members) == 0 && len(s.lanes) == 0 {
		delete(x.groups, a)
	}
}

// add puts a proxy that is new, or has new attributes, into the lanes that it matches.
func (x *index) add(p *member, now time.Time) {
	if p.own.lane != nil {
		x.remove(p)
	}
	p.own = entry{lane: x.all, proxy: p}
	x.all.add(&p.own, now)
	p.attributes = p.candidate.Attributes
	for a := range p.groups {
		s := x.group(a)
		s.members[p] = struct{}{}
		for l := range s.lanes {
			if p.matches(l.selector) {
				l.addProxy(p, now)
				x.entries++
			}
		}
	}
}

// remove takes a proxy out of all lanes.
func (x *index) remove(p *member) {
	x.all.remove(&p.own)
	for _, e := range p.entries {
		e.lane.remove(e)
	}
	x.entries -= len(p.entries)
	for a := range p.groups {
		s := x.groups[a]
		delete(s.members, p)
		x.dropIfEmpty(a, s)
	}
	p.own, p.entries, p.attributes = entry{}, nil, nil
}

// update brings the lanes of a proxy up to date.
func (x *index) update(p *member, now time.Time) {
	if p.own.lane == nil {
		return // it was removed
	}
	x.all.update(&p.own, now)
	var idle *lane
	for _, e := range p.entries {
		l := e.lane
		l.update(e, now)
		if l.idle++; l.idle > max(len(l.entries), x.bounds.idle) && l.queues.Len() == 0 {
			idle = l
		}
	}
	if idle != nil {
		x.drop(idle)
	}
}
