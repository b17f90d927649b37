package health

import (
	"fmt"
	"net/url"
	"slices"
	"time"
)

// minSuspectTargets is how many targets must share a URL before it can be suspect.
const minSuspectTargets = 3

// probeURL is a URL that targets probe.
type probeURL struct {
	origin  string // scheme and host, for messages: the path or query may hold a key
	https   bool
	targets int
	groups  map[int]*refusalGroup // by status
}

// refusalGroup counts the targets whose last probe got one unexpected status from one URL, over verified TLS. A proxy cannot
// forge such an answer.
type refusalGroup struct {
	url     *probeURL
	status  int
	warning string
	size    int
	suspect bool
	blamed  map[*entry]bool // the members that joined while the group was not suspect
}

// refusals are the groups that a target joined with its last probe.
type refusals struct {
	groups []*refusalGroup
	failed bool      // a refusal decided the probe
	before tally     // the target's tally without the probes that were refused since then
	since  time.Time // at most an interval before the last probe
}

// excused reports whether a refusal decided the probe, and all URLs that refused it are suspect.
func (r *refusals) excused() bool {
	return r != nil && r.failed && !slices.ContainsFunc(r.groups, func(g *refusalGroup) bool { return !g.suspect })
}

// warning describes the first suspect URL. It is empty if there is none.
func (r *refusals) warning() string {
	if r == nil {
		return ""
	}
	for _, g := range r.groups {
		if g.suspect {
			return g.warning
		}
	}
	return ""
}

// urlTable finds the URLs that refuse at least half of their targets.
type urlTable map[string]*probeURL

// add counts a target for its URLs.
func (t urlTable) add(e *entry) {
	for _, raw := range e.target.check.urls() {
		if t[raw] == nil {
			u, _ := url.Parse(raw) // Set has validated it
			t[raw] = &probeURL{origin: u.Scheme + "://" + u.Host, https: u.Scheme == schemeHTTPS, groups: map[int]*refusalGroup{}}
		}
		t[raw].targets++
	}
}

// remove undoes add and record.
func (t urlTable) remove(e *entry) {
	e.leaveGroups()
	for _, raw := range e.target.check.urls() {
		if t[raw].targets--; t[raw].targets == 0 {
			delete(t, raw)
		}
	}
}

// record replaces the refusals of a target by those among the results of a probe, which are in the order of its URLs.
func (t urlTable) record(p *probe, results []Result, now time.Time) {
	e := p.entry
	earlier := e.refusals
	e.leaveGroups()
	verified := p.target.TLS == nil || !p.target.TLS.InsecureSkipVerify
	var groups []*refusalGroup
	for i, r := range results {
		if u := t[p.target.urls()[i]]; r.Party == PartyStatus && u.https && verified {
			groups = append(groups, u.join(e, r.StatusCode))
		}
	}
	if groups == nil {
		return
	}
	e.refusals = &refusals{groups: groups, failed: decisive(results).Party == PartyStatus, before: e.tally, since: now}
	if earlier != nil && earlier.failed && now.Sub(earlier.since) < e.target.check.Interval {
		e.refusals.before, e.refusals.since = earlier.before, earlier.since
	}
}

// review decides anew whether the URLs are suspect, and returns the groups for which that changed.
func (t urlTable) review(urls []string) (changed []*refusalGroup) {
	for _, raw := range urls {
		u := t[raw]
		for status, g := range u.groups {
			if suspect := u.targets >= minSuspectTargets && 2*g.size >= u.targets; suspect != g.suspect {
				g.suspect = suspect
				changed = append(changed, g)
			}
			if g.size == 0 {
				delete(u.groups, status)
			}
		}
	}
	return changed
}

func (u *probeURL) join(e *entry, status int) *refusalGroup {
	g := u.groups[status]
	if g == nil {
		g = &refusalGroup{url: u, status: status, blamed: map[*entry]bool{}, warning: fmt.Sprintf(
			"the probe URL at %s answers %d to at least half of its proxies; these answers do not count as failures", u.origin, status)}
		u.groups[status] = g
	}
	g.size++
	if !g.suspect {
		g.blamed[e] = true
	}
	return g
}

func (e *entry) leaveGroups() {
	if e.refusals == nil {
		return
	}
	for _, g := range e.refusals.groups {
		g.size--
		delete(g.blamed, e)
	}
	e.refusals = nil
}

// Warnings returns a sentence for each suspect URL, as in [Snapshot.Suspect], sorted.
func (e *Engine) Warnings() []string {
	e.mu.Lock()
	defer e.mu.Unlock()
	var warnings []string
	for _, u := range e.urls {
		for _, g := range u.groups {
			if g.suspect {
				warnings = append(warnings, g.warning)
			}
		}
	}
	slices.Sort(warnings)
	return slices.Compact(warnings)
}
