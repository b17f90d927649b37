package blame

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/proxyfleet/fleet/internal/request/blame/internal/compare"
	"github.com/proxyfleet/fleet/internal/request/blame/internal/evidence"
	"github.com/proxyfleet/fleet/internal/request/classify"
)

// A limit holds only where it was seen, so a target has parts. Each is a site of its own here, and has its own pace in the store.
// Sections that state the same quota form a part (resource.go). Of the others, assets form one and pages another, until refusals single out a host or a
// section: that keeps the part with what it has learned, and the other requests move to a new one until they are refused too. Assets that are limited on the
// host of the pages join those (assets.go).

// reach is the host or the section to which the limit of a site is confined. The zero value is the whole site.
type reach struct {
	host, path digest // path is 0 for the whole host
	proven     bool   // other requests were served meanwhile; otherwise they only have not been refused yet
	since      int    // the attempts of the site when it was confined
}

func (r reach) has(x scope) bool {
	return r.host == 0 || (r.host == x.Host && (r.path == 0 || r.path == x.Path))
}

// widened returns the narrowest reach that also has a scope outside this one.
func (r reach) widened(x scope) reach {
	if r.host != x.Host {
		return reach{}
	}
	return reach{host: r.host}
}

// sitePart is the place of a site among the parts of its target.
type placement struct {
	name    string
	reach   reach
	widened int // how often the reach was too narrow
	// saved is the answer of its limit as the store has kept it, which stands in for the refusals of an earlier site.
	saved classify.Kind
	// hasSavedQuota reports whether the store knows which quota the part without a name is for.
	hasSavedQuota bool
}

// These are the texts for SaveReach of Config.Store: that of a limit with its reach, and that of a stated quota.
const reachFormat, quotaFormat = "reach %x %x %t %d %q", "quota %s %t"

const provingLead = 32

// savedUnanswered is how stored texts spell [classify.Unanswered].
const savedUnanswered = "refused"

// adjustReach narrows or widens the reach of a limit after an answer. It returns the confirmed refusals, each with its part.
func (v *Visit) adjustReach(a Answer, confirmed []Refusal, now time.Time) []Refusal {
	v.placeAssets(a, confirmed, now)
	name, stated := v.group(now)
	p := v.target.part(name, now)
	if stated || p == nil {
		return confirmed
	}
	limited := p == v.part && (len(confirmed) > 0 || v.gate.Status(now).Asked)
	before := p.placement
	switch {
	case !p.reach.has(v.scope):
		v.testReach(p, a, confirmed)
	case limited && !p.reach.proven && len(p.seen.Refusals()) > 0:
		p.narrow(v.scope)
	}
	if limited || p.placement != before { // the store may have forgotten the pace meanwhile
		v.h.config.Store.SaveReach(v.targetName, p.name, p.encodeReach())
	}
	return confirmed
}

// testReach widens the reach of a site if an answer outside it shows the same limit. A limit on the whole site may have been met in one section
// first. The confirmed refusals are then the site's. TestRestoredReachIsWidenedOnlyByItsLimit fails without it.
func (v *Visit) testReach(p *part, a Answer, confirmed []Refusal) {
	if v.part != p && p.widened == 0 && v.part.seen.Served() > provingLead+p.seen.Attempts()-p.reach.since { // the other requests have gone faster than the limit allows
		p.reach.proven = true
	}
	refused := !a.Kind.Succeeded() && p.refusesWith(a.Kind)
	if p.reach.proven {
		refused = v.part != p && slices.ContainsFunc(confirmed, func(r Refusal) bool { return p.refusesWith(r.Kind) })
	}
	if !refused {
		return
	}
	p.reach = p.reach.widened(v.scope)
	p.widened++
	for i := range confirmed {
		confirmed[i].Part = p.name
	}
}

// narrow confines the limit of a site to the section or the host of a scope, if the refusals allow that.
func (p *part) narrow(x scope) {
	for _, r := range []reach{{host: x.Host, path: x.Path}, {host: x.Host}} {
		r.proven = p.proves(r)
		if r.proven || p.suggests(r) {
			r.since = cmp.Or(p.reach.since, p.seen.Attempts())
			p.reach = r
			p.seen.KeepPages(r.has)
			return
		}
	}
}

func (p *part) proves(within reach) bool { return compare.Proves(&p.seen.View, within.has, p.widened) }

// suggests reports whether a reach has had pages, and all refusals. Sites often limit only one host or section. A denial needs proof, because
// the other sections may earn a ban meanwhile. TestRestoredReachIsWidenedOnlyByItsLimit fails without it.
func (p *part) suggests(within reach) bool {
	contradicts := func(r *evidence.Refusal) bool { return !within.has(r.Scope) || !r.IsThrottled() }
	return p.widened == 0 && !slices.ContainsFunc(p.seen.Refusals(), contradicts) && p.hasPageIn(within)
}

func (p *part) hasPageIn(within reach) bool {
	return slices.ContainsFunc(p.seen.Pages(), func(page evidence.Page) bool { return within.has(page.Scope) })
}

// refusesWith reports whether a third or more of the site's refusals are of a kind.
func (p *part) refusesWith(e classify.Kind) bool {
	if len(p.seen.Refusals()) == 0 && p.saved != classify.None {
		return e == p.saved
	}
	return 3*evidence.SampleOf(p.seen.Refusals(), evidence.OfSite, func(r *evidence.Refusal) bool { return r.Kind == e }).Refusals >= len(p.seen.Refusals())
}

// encodeReach returns the text of a site with a limit.
func (p *part) encodeReach() string {
	answer := p.saved
	for _, r := range slices.Backward(p.seen.Refusals()) {
		if p.refusesWith(r.Kind) {
			answer = r.Kind
			break
		}
	}
	if answer == classify.Unanswered {
		answer = savedUnanswered
	}
	return fmt.Sprintf(reachFormat, p.reach.host, p.reach.path, p.reach.proven, p.widened, answer)
}

// decodeReach applies a result of encodeReach, and ignores any other text. A site's limit outlasts a restart of the fleet.
// TestRestoredReachIsWidenedOnlyByItsLimit fails without it.
func (p *part) decodeReach(text string) {
	d := placement{name: p.name}
	_, err := fmt.Sscanf(text, reachFormat, &d.reach.host, &d.reach.path, &d.reach.proven, &d.widened, &d.saved)
	if d.saved == savedUnanswered {
		d.saved = classify.Unanswered
	}
	if err == nil && d.widened >= 0 {
		p.placement = d
	}
}
