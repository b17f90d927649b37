package pool

import (
	"slices"
	"strconv"
	"time"

	"github.com/proxyfleet/fleet/proxy"
)

const (
	firstRest = proxy.Duration(5 * time.Minute)
	lastRest  = proxy.Duration(time.Hour)
)

// Rest is a time in which a zone gets no new members. After it the zone gets one, and more when that runs.
type Rest struct {
	Zone  string         `json:"zone,omitempty"`
	Since proxy.Time     `json:"since"`
	For   proxy.Duration `json:"for"`
}

// End returns when the rest ends.
func (r Rest) End() time.Time { return r.Since.Std().Add(time.Duration(r.For)) }

// zone is what one decision knows of a zone.
type zone struct {
	Rest                 // with a length of 0 unless the zone has failed
	resting              bool
	kept, pending, stuck int // members; pending ones do not run
	prefix               string
	number               int // of the last new member
}

type zones []*zone

// surveyZones counts the members of each zone, and starts and ends rests.
func (p *plan) surveyZones() {
	members := map[string][]*member{}
	for _, m := range p.kept {
		members[m.zone()] = append(members[m.zone()], m)
	}
	rests := map[string]Rest{}
	for _, r := range p.status.Resting {
		rests[r.Zone] = r
	}
	p.status.Resting = nil
	for _, name := range p.spec.zones() {
		z := &zone{Rest: rests[name], prefix: namePrefix(p.pool.Name, name)}
		z.Zone = name
		if z.survey(members[name], p.now); z.failed() {
			p.status.Resting = append(p.status.Resting, z.Rest)
		}
		p.zones = append(p.zones, z)
	}
}

func (z *zone) survey(members []*member, now time.Time) {
	z.kept, z.pending, z.stuck = len(members), len(members)-count(members, (*member).running), count(members, (*member).stuck)
	recovered := func(m *member) bool { return m.running() && m.planned().After(z.Since.Std()) }
	switch {
	case z.stuck > 0 && !now.Before(z.End()):
		z.Since, z.For = proxy.At(now), min(max(2*z.For, firstRest), lastRest)
	case z.stuck == 0 && slices.ContainsFunc(members, recovered):
		z.For = 0
	}
	z.resting = now.Before(z.End())
}

func (z *zone) failed() bool { return z.For > 0 }

// idle reports whether the zone takes a member, and no create in it is undecided.
func (z *zone) idle() bool { return !z.resting && z.pending == 0 }

// choose returns the emptiest zone that takes a member, or nil. While all zones rest, one member waits for capacity.
func (zs zones) choose() (best *zone) {
	pending := 0
	for _, z := range zs {
		if pending += z.pending; (!z.failed() || z.idle()) && (best == nil || z.kept < best.kept) {
			best = z
		}
	}
	if best == nil && pending == 0 {
		return slices.MinFunc(zs, func(a, b *zone) int { return a.End().Compare(b.End()) })
	}
	return best
}

// place adds a member with the smallest free number.
func (z *zone) place(taken map[string]bool) placement {
	z.kept++
	z.pending++
	for {
		z.number++
		if name := z.prefix + strconv.Itoa(z.number); !taken[name] {
			return placement{name, z.Zone}
		}
	}
}

// relocate gives up members without capacity if another zone may have some. Otherwise they stay, and the reconciler retries them.
func (p *plan) relocate() {
	places := count(p.zones, (*zone).idle) - max(0, p.wanted())
	if slices.ContainsFunc(p.zones, func(z *zone) bool { return z.idle() && !z.failed() }) {
		places = len(p.kept)
	}
	places = min(places, p.budget)
	p.kept = slices.DeleteFunc(p.kept, func(m *member) bool {
		if !m.stuck() {
			return false
		}
		if places--; places < 0 {
			p.limit = note{reasonNoCapacity, m.describe()}
			return false
		}
		p.retire(m, causeCapacity)
		return true
	})
}
