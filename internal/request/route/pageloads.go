package route

import (
	"slices"
	"time"
)

const (
	// maxVisited bounds the targets that a session remembers.
	maxVisited = 32
	// partDelay is how soon after its page has last moved a client asks another site for a part of it.
	partDelay = time.Second
)

// pageLoads follows which site a session is loading, so that a report counts for that and not for its CDN. Only a client that names
// the site makes that certain. The [Session] guards it.
type pageLoads struct {
	site    string    // the target of the latest page
	loading bool      // the client has not reported on that page
	named   bool      // it has named the site for that page
	takesTurns bool // it has done so for any page
	failed  bool      // the gateway has counted a failure or a refusal since the last report
	moved   time.Time // when the site was last seen to send or receive
	visited []visitedTarget
}

type visitedTarget struct {
	name      string
	part      bool // it has served parts of another site's page
	inspected bool // the gateway has seen, and so paces and counts, its pages
}

// visit returns the entry of a target, and reports whether it is new. The entry is valid until the next call.
func (p *pageLoads) visit(target string) (_ *visitedTarget, first bool) {
	if i := slices.IndexFunc(p.visited, func(v visitedTarget) bool { return v.name == target }); i >= 0 {
		return &p.visited[i], false
	}
	if len(p.visited) == maxVisited {
		p.visited = slices.Delete(p.visited, 0, 1)
	}
	p.visited = append(p.visited, visitedTarget{name: target})
	return &p.visited[len(p.visited)-1], true
}

// name begins a page of a site that the client has named. It reports whether the gateway sees the pages of that site.
func (p *pageLoads) name(target string) (inspected bool) {
	v, _ := p.visit(target)
	v.part = false
	p.site = target
	p.loading, p.named, p.takesTurns = true, true, true
	return v.inspected
}

// noteResponse takes an answer that the gateway has seen, and that is no asset. A document or a refusal is no part of another page.
func (p *pageLoads) noteResponse(target string, document, refused bool) {
	p.noteTraffic(target)
	v, _ := p.visit(target)
	v.inspected = true
	if (document || refused) && !p.named {
		v.part = false
		p.noteTraffic(target)
	}
	p.failed = p.failed || (refused && target == p.site)
}

// noteTraffic takes a sign of life of a target. One that first appears while a page loads serves parts of that page.
func (p *pageLoads) noteTraffic(target string) {
	v, first := p.visit(target)
	if first && p.loading && (p.named || time.Since(p.moved) < partDelay) {
		v.part = true
	}
	if !v.part && (!p.named || target == p.site) {
		p.site, p.loading = target, true
		p.moved = time.Now()
	}
}

// noteIdle takes the time for which a tunnel has been idle.
func (p *pageLoads) noteIdle(target string, idle time.Duration) {
	if moved := time.Now().Add(-idle); target == p.site && moved.After(p.moved) {
		p.moved = moved
	}
}

// report ends a page. It returns what the gateway has counted itself: the pages of the target, and a failure of this one.
func (p *pageLoads) report(target string) (inspected, failed bool) {
	v, _ := p.visit(target)
	failed = p.failed
	p.loading, p.named, p.failed = false, false, false
	return v.inspected, failed
}
