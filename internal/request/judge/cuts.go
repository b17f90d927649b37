package judge

import (
	"sync"
	"time"

	"github.com/proxyfleet/fleet/internal/recent"
)

const (
	// cutMemory is for how long the bodies of a target are counted after one has broken off.
	cutMemory = 10 * time.Minute
	// leadWeight is the weight of the latest body in the lead of a proxy. A lead above clearLead is clear.
	leadWeight, clearLead = 0.25, 0.2
)

// Cuts finds the proxies whose bodies break off clearly more often than those of the others. Some sites cut their large files at every proxy. A
// crawl may ask for many of them in a row, so only bodies of the same time are compared. The zero value is ready, and safe for concurrent use.
type Cuts struct {
	mu      sync.Mutex
	targets recent.Map[string, *bodies]
	proxies recent.Map[cutKey, cutLead]
}

// bodies counts those of a target, through all proxies.
type bodies struct{ all, cut int }

type cutKey struct {
	target *bodies
	proxy  string
}

// cutLead compares one proxy with the others.
type cutLead struct {
	seen bodies  // the counts after its latest body
	lead float64 // the moving average of its share of cut bodies, less that of the others
}

// NoteWhole counts a body that has arrived whole.
func (c *Cuts) NoteWhole(target, proxy string) {
	if counts := c.targets.Get(target); counts != nil {
		c.note(cutKey{counts, proxy}, 0)
	}
}

// noteCut counts a body that has broken off, and reports whether it counts against its proxy.
func (c *Cuts) noteCut(target, proxy string) bool {
	key := cutKey{proxy: proxy}
	c.targets.Update(target, cutMemory, func(counts *bodies) *bodies {
		if counts == nil {
			counts = &bodies{all: 1} // the earlier bodies were whole
		}
		key.target = counts
		return counts
	})
	return c.note(key, 1) > clearLead
}

// note compares a body with those that the other proxies have brought since the previous one of its own, and returns the lead. cut is 0 or 1.
func (c *Cuts) note(key cutKey, cut int) float64 {
	c.mu.Lock()
	defer c.mu.Unlock()
	counts, p := key.target, c.proxies.Get(key)
	if others := counts.all - p.seen.all; others > 0 {
		share := float64(counts.cut-p.seen.cut) / float64(others)
		p.lead += leadWeight * (float64(cut) - share - p.lead)
	}
	counts.all++
	counts.cut += cut
	p.seen = *counts
	c.proxies.Put(key, p, cutMemory)
	return p.lead
}
