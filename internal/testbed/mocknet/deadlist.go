package mocknet

import (
	"slices"
	"sync"
	"time"
)

// DeadListAttempts is how often a crawler with a [DeadList] tries a page.
const DeadListAttempts = 6

const (
	// A proxy is dead for a random part of firstDeath, which doubles with each failure in a row up to longestDeath.
	firstDeath, longestDeath = 5 * time.Minute, time.Hour
	// revivalInterval is how often the list looks for proxies whose time is over.
	revivalInterval = 5 * time.Second
)

// DeadList chooses proxies as scrapy-rotating-proxies does by default. Each attempt takes a random proxy that is not dead, and any
// failure makes that dead for some minutes. If all are dead, all are revived. It is safe for concurrent use.
type DeadList struct {
	mu        sync.Mutex
	luck      func() float64
	began     time.Time
	failures  []int           // in a row
	deadUntil []time.Duration // since began
}

// NewDeadList returns a list of live proxies, numbered from 0. luck returns a random number in [0, 1), and is not called concurrently.
func NewDeadList(proxies int, luck func() float64) *DeadList {
	return &DeadList{luck: luck, began: time.Now(), failures: make([]int, proxies), deadUntil: make([]time.Duration, proxies)}
}

// Pick returns the proxy for an attempt.
func (d *DeadList) Pick() int {
	d.mu.Lock()
	defer d.mu.Unlock()
	checked := time.Since(d.began).Truncate(revivalInterval)
	if slices.Min(d.deadUntil) > checked {
		clear(d.deadUntil)
	}
	for {
		if proxy := int(d.luck() * float64(len(d.deadUntil))); d.deadUntil[proxy] <= checked {
			return proxy
		}
	}
}

// Note applies the result of an attempt. The original takes the statuses 200, 301 and 302 for good.
func (d *DeadList) Note(proxy int, good bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if good {
		d.failures[proxy] = 0
		d.deadUntil[proxy] = 0
		return
	}
	most := min(firstDeath<<min(d.failures[proxy], 4), longestDeath)
	d.deadUntil[proxy] = time.Since(d.began) + time.Duration(d.luck()*float64(most))
	d.failures[proxy]++
}
