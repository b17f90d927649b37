package blockpage

import (
	"context"
	"errors"
	"log/slog"
	"sync"
	"time"

	"github.com/proxyfleet/fleet/internal/request/keeper"
	"github.com/proxyfleet/fleet/lease"
)

const (
	// signsInterval is the time between two calls for the signs, and signsRecheck that for a store that is too old.
	signsInterval, signsRecheck = 2 * time.Second, time.Minute
	// signsPatience is for how long requests wait for a call, if they have no recent signs.
	signsPatience = 2 * time.Second
)

// SignCache holds the signs of all targets, so that a crawl of many sites costs no more calls than one of a single site. It is safe
// for concurrent use.
type SignCache struct {
	// Store may be nil.
	Store  lease.SignStore
	Logger *slog.Logger

	mu      sync.Mutex
	table   lease.SignTable
	due     time.Time // of the next call
	failing bool
	call    <-chan struct{} // nil unless a call is under way; closed at its end, or after signsPatience
}

// Of returns the operator's signs for a target. It waits for the store only at the start and after a time without requests.
func (c *SignCache) Of(ctx context.Context, target string) lease.Signs {
	if c.Store == nil {
		return lease.Signs{}
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	overdue := time.Since(c.due)
	if overdue >= 0 && c.call == nil {
		answered, cancel := context.WithTimeout(context.Background(), signsPatience)
		c.call = answered.Done()
		go c.fetch(cancel)
	}
	if call := c.call; overdue > signsInterval {
		c.mu.Unlock()
		select {
		case <-call:
		case <-ctx.Done():
		}
		c.mu.Lock()
	}
	return c.table.Of(target)
}

// fetch calls the store once. After an error the earlier signs stay in force.
func (c *SignCache) fetch(done func()) {
	defer done()
	ctx, cancel := context.WithTimeout(context.Background(), keeper.CallTimeout)
	defer cancel()
	table, err := c.Store.Signs(ctx)

	c.mu.Lock()
	defer c.mu.Unlock()
	c.call = nil
	switch {
	case err == nil:
		c.table, c.due, c.failing = table, time.Now().Add(signsInterval), false
	case errors.Is(err, lease.ErrNotSupported):
		c.due = time.Now().Add(signsRecheck)
	case errors.Is(err, lease.ErrNotReady) && c.due.IsZero(): // the first page after the start of the store needs the signs
	default:
		if !c.failing {
			c.Logger.Warn("a call of the lease store failed", "call", "signs", "err", err)
		}
		c.due, c.failing = time.Now().Add(signsInterval), true
	}
}
