package history

import (
	"sync"
	"time"

	"github.com/proxyfleet/fleet/lease"
)

// turnsPerPlace is how many attempts at a pace a request gets for one wait in the queue. A URL that
// is always refused would otherwise stay at the front, and take the turns of good pages.
const turnsPerPlace = 2

// shortQueue is the age up to which a request can afford to queue again. Other requests then come
// between its attempts, which helps to tell its URL from a limit.
const shortQueue = 10 * time.Second

// queuePlace is the place of a request among those that wait for a proxy. It is safe for concurrent
// use.
type queuePlace struct {
	mu    sync.Mutex
	began time.Time
	turns int
}

// get returns the value for Request.Began of package lease.
func (p *queuePlace) get() time.Time {
	p.mu.Lock()
	defer p.mu.Unlock()
	if time.Since(p.began) < shortQueue {
		return time.Time{}
	}
	return p.began
}

// note counts a grant, and moves the request to the end of the queue once it has had its turns.
func (p *queuePlace) note(g lease.Grant) {
	if len(g.Leases) == 0 || g.Leases[0].Pacing.Interval == 0 {
		return
	}

	p.mu.Lock()
	defer p.mu.Unlock()
	p.turns++
	if p.turns >= turnsPerPlace {
		p.began = time.Now()
	}
}
