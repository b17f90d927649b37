package valkeytest

import (
	"context"
	"crypto/rand"
	"errors"
	"sync"
	"testing"
	"time"

	"github.com/proxyfleet/fleet/internal/testbed/poll"
	"github.com/proxyfleet/fleet/lease"
)

const (
	// Proxies is how many proxies the store of a [Fault] must have, each for one lease at a time.
	Proxies  = 40
	crawlers = 20
	pageTime = 40 * time.Millisecond
)

// crawl is crawlers with one lease each, and a ledger of the proxies in use.
type crawl struct {
	t     testing.TB
	store func() lease.Store
	stop  func()

	mu      sync.Mutex
	users   map[string]int // by proxy
	tally   tally
	last    time.Time     // of a grant
	keepers int           // how many of the next leases are kept until resume is closed
	resume  chan struct{} // closed by stop
}

// tally is what the crawlers have seen.
type tally struct {
	grants  int
	doubled int           // grants of a proxy that was in use
	lost    int           // leases that the store forgot
	gap     time.Duration // the longest without a grant
}

func startCrawl(t testing.TB, store func() lease.Store) *crawl {
	c := &crawl{t: t, store: store, users: map[string]int{}, resume: make(chan struct{})}
	ctx, cancel := context.WithCancel(t.Context())
	var running sync.WaitGroup
	for range crawlers {
		running.Go(func() {
			for ctx.Err() == nil {
				c.fetch()
			}
		})
	}
	c.stop = sync.OnceFunc(func() {
		cancel()
		close(c.resume)
		running.Wait()
	})
	t.Cleanup(c.stop)
	return c
}

// fetch leases a proxy, uses it, checks that the store still knows the lease, and releases it.
func (c *crawl) fetch() {
	var g lease.Grant
	request := lease.Request{ID: rand.Text(), TTL: time.Hour}
	if c.retry(func(ctx context.Context, s lease.Store) (err error) { g, err = s.Acquire(ctx, request); return err }) != nil {
		return
	}
	l := g.Leases[0]
	if keep := c.enter(l); keep {
		<-c.resume
	}
	<-time.After(pageTime)
	err := c.retry(func(ctx context.Context, s lease.Store) error { _, err := s.Renew(ctx, l.ID, 0); return err })
	c.leave(l, err != nil)
	_ = c.retry(func(ctx context.Context, s lease.Store) error { return s.Release(ctx, l.ID) })
}

// retry repeats a call until it has a final answer.
func (c *crawl) retry(call func(context.Context, lease.Store) error) error {
	for deadline := time.Now().Add(poll.Patience); ; <-time.After(4 * pageTime) {
		ctx, cancel := context.WithTimeout(c.t.Context(), 2*time.Second)
		err := call(ctx, c.store())
		cancel()
		switch {
		case err == nil, errors.Is(err, lease.ErrUnknown), errors.Is(err, lease.ErrProxyGone), c.t.Context().Err() != nil:
			return err
		case time.Now().After(deadline):
			c.t.Errorf("a crawler gives up: %v", err)
			return err
		}
	}
}

func (c *crawl) enter(l lease.Lease) (keep bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.users[l.Proxy.Name]++; c.users[l.Proxy.Name] > 1 {
		c.tally.doubled++
	}
	if c.tally.grants++; !c.last.IsZero() {
		c.tally.gap = max(c.tally.gap, time.Since(c.last).Round(time.Millisecond))
	}
	c.last = time.Now()
	c.keepers--
	return c.keepers >= 0
}

func (c *crawl) leave(l lease.Lease, lost bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.users[l.Proxy.Name]--
	if lost {
		c.tally.lost++
	}
}

// keepLeases makes a quarter of the crawlers keep their next lease until the end, so that a store that forgets it doubles it.
func (c *crawl) keepLeases() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.keepers = crawlers / 4
}

// proceed waits for further grants.
func (c *crawl) proceed() {
	c.t.Helper()
	rounds := 1
	if Long() {
		rounds = 10
	}
	for range rounds {
		want := c.seen().grants + 2*Proxies
		poll.Until(c.t, "further grants", func() bool { return c.seen().grants >= want })
	}
}

func (c *crawl) seen() tally {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.tally
}
