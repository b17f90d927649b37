package lease

import (
	"iter"
	"math"
	"math/rand/v2"
	"time"

	"github.com/proxyfleet/fleet/lease/internal/timeline"
)

// notifyInterval is the minimum time between two calls of Config.Failed for one proxy.
const notifyInterval = 5 * time.Second

// member is a proxy within the store. A removed one stays while it has open leases or private cooldowns, in case it is set again.
type member struct {
	candidate *Candidate // never changed, only replaced
	known     bool       // false once it was removed
	freed     bool       // it is in waitQueue.proxies
	open      timeline.Timeline[*held]
	inline    [2]*held // initial storage of open
	exits     [exitKinds]exitLink
	usage     map[string]*usage // by target
	failures  *failures         // nil if there are none
	notified  time.Time         // when Config.Failed was last called
	asked     time.Time         // when Config.Probe was last called

	rank    Rank
	granted uint64
	used    uint64
	ended   time.Time
	front   Rank
	random  float64

	own        entry             // in the lane of all proxies
	entries    []*entry          // in the other lanes
	attributes map[string]string // under which the index has it
	name       string            // under which index.names has it
	namesake   namesake
}

// groups yields the attributes whose groups have the proxy.
func (p *member) groups(yield func(attribute) bool) {
	for k, v := range p.attributes {
		if a := (attribute{k, v}); a != (attribute{}) && !yield(a) {
			return
		}
	}
	if name, ok := p.attributes[countryName]; ok && !has(p.attributes, country, name) && !yield(attribute{country, name}) {
		return
	}
	yield(attribute{})
}

// dropEntry removes an entry from p.entries.
func (p *member) dropEntry(e *entry) {
	last := p.entries[len(p.entries)-1]
	p.entries[e.proxyIndex], last.proxyIndex = last, e.proxyIndex
	p.entries[len(p.entries)-1] = nil
	p.entries = p.entries[:len(p.entries)-1]
}

// rankBy returns the rank of the proxy under a policy. A demoted proxy comes after all others.
func (p *member) rankBy(policy Policy, front Rank, random float64) Rank {
	if p.demoted() {
		return Rank{A: math.MaxUint64, B: p.used}
	}
	return policy.Rank(Standing{
		Candidate: p.candidate, Active: p.open.Len(), Granted: p.granted, Ended: p.ended, Used: p.used, Front: front, Random: random,
	})
}

// draw renews the inputs of random policies.
func (p *member) draw(front Rank) {
	p.front, p.random = front, rand.Float64()
}

// matches reports whether the proxy has all attributes of a selector.
func (p *member) matches(selector map[string]string) bool {
	return selects(selector, p.candidate.Attributes)
}

// cooldownsFor yields the cooldowns of the proxy's exits that apply to a target.
func (p *member) cooldownsFor(target string) iter.Seq[*cooldown] {
	return func(yield func(*cooldown) bool) {
		for i := range p.exits {
			for _, c := range p.exits[i].cooldownsFor(target) {
				if c != nil && !yield(c) {
					return
				}
			}
		}
	}
}

// shouldNotify reports whether Config.Failed is due for the proxy, and records the call if so.
func (p *member) shouldNotify(now time.Time) bool {
	if !p.notified.IsZero() && now.Sub(p.notified) < notifyInterval {
		return false
	}
	p.notified = now
	return true
}

// obstacle is what keeps a proxy from being granted.
type obstacle int

const (
	none obstacle = iota
	unhealthy
	atCapacity
	inCooldown
	paced     // by the rule of the target
	obstacles // how many there are
)

// obstacle returns the first obstacle to a lease for a target, and when the proxy comes free, or the zero time if that is
// unknown.
func (p *member) obstacle(target string, now time.Time) (obstacle, time.Time) {
	if !p.candidate.Healthy {
		return unhealthy, time.Time{}
	}
	var cooling, pacing time.Time
	for c := range p.cooldownsFor(target) {
		cooling = timeline.Later(cooling, c.blockedUntil(now))
	}
	if u := p.usage[target]; u != nil {
		pacing = u.blockedUntil()
	}
	switch {
	case p.suspended():
		return unhealthy, timeline.Later(p.failures.until, timeline.Later(cooling, pacing))
	case p.open.Len() >= p.candidate.MaxLeases:
		return atCapacity, p.vacancy(timeline.Later(cooling, pacing))
	case !cooling.IsZero():
		return inCooldown, timeline.Later(cooling, pacing)
	case !pacing.IsZero():
		return paced, pacing
	}
	return none, time.Time{}
}

// isFree reports whether nothing keeps the proxy from a lease for a target.
func (p *member) isFree(target string, now time.Time) bool {
	o, _ := p.obstacle(target, now)
	return o == none
}

// suits reports whether the proxy matches a request and is free for it.
func (p *member) suits(r *Request, now time.Time) bool {
	return p.matches(r.Selector) && !r.excludes(p) && p.isFree(r.Target, now)
}

// vacancy returns when a proxy at capacity comes free by itself, given until when other obstacles block it.
func (p *member) vacancy(blocked time.Time) time.Time {
	if p.candidate.MaxLeases < 1 || p.open.Len() > p.candidate.MaxLeases {
		return time.Time{} // one lease less is not enough
	}
	return timeline.Later(blocked, p.open.Next())
}
