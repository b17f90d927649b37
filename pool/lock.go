package pool

import (
	"context"
	"sync"
	"time"

	"github.com/proxyfleet/fleet/proxy"
)

// lockWait bounds the wait for another write of the same status. The reconciler's workers serve all proxies of a provider, so they
// must not queue behind one slow pool.
const lockWait = time.Second

// statusLocks has a lock for each pool, which is held from reading its status until that is written. The zero value is ready.
type statusLocks struct {
	mu   sync.Mutex
	held map[proxy.Key]chan struct{} // closed at the release
}

// lock returns the function that releases the lock of a pool. The error is [proxy.ErrConflict] after lockWait, or that of ctx.
func (l *statusLocks) lock(ctx context.Context, k proxy.Key) (unlock func(), _ error) {
	timeout := time.NewTimer(lockWait)
	defer timeout.Stop()
	for {
		released := l.try(k)
		if released == nil {
			return func() { l.unlock(k) }, nil
		}
		select {
		case <-released:
		case <-timeout.C:
			return nil, proxy.ErrConflict
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}
}

// try takes a lock and returns nil, or returns the channel of its holder.
func (l *statusLocks) try(k proxy.Key) <-chan struct{} {
	l.mu.Lock()
	defer l.mu.Unlock()
	if released, taken := l.held[k]; taken {
		return released
	}
	if l.held == nil {
		l.held = map[proxy.Key]chan struct{}{}
	}
	l.held[k] = make(chan struct{})
	return nil
}

func (l *statusLocks) unlock(k proxy.Key) {
	l.mu.Lock()
	defer l.mu.Unlock()
	close(l.held[k])
	delete(l.held, k)
}

// editStatus reads a pool under its lock, and writes its status if edit reports a change.
func (c *Controller) editStatus(ctx context.Context, k proxy.Key, edit func(*Pool) (changed bool, _ error)) error {
	unlock, err := c.locks.lock(ctx, k)
	if err != nil {
		return err
	}
	defer unlock()
	p, err := c.cfg.Pools.Get(ctx, k)
	if err != nil {
		return err
	}
	if changed, err := edit(p); !changed || err != nil {
		return err
	}
	return c.cfg.Pools.UpdateStatus(ctx, p)
}
