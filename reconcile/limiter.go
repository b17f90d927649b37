package reconcile

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/proxyfleet/fleet/proxy"
)

// rolloutLimiter limits, across concurrent passes, how many instances a provider has and how many are being replaced.
//
// It lists the records when a limit first applies, and then follows what passes read and write, so the cost of a permit does not
// depend on the size of the fleet. The zero value is ready to use.
type rolloutLimiter struct {
	mu       sync.Mutex
	count    instanceCount
	resyncAt time.Time
	permits  map[proxy.Key]usage   // reserved, and perhaps not in the store yet
	refusals map[[2]string]refusal // by current and desired provider
}

const (
	// The count is rebuilt from time to time, to include writes of another leader. The interval grows with the fleet, so that
	// listing takes a constant share of the time.
	resyncFloor     = time.Second
	resyncPerRecord = 10 * time.Millisecond
	// refusalAge is how long the text of a refusal is reused. Each change of it rewrites the status of every waiting proxy.
	refusalAge = time.Minute
)

// limitError is a refused permit. Its text is the message for the condition.
type limitError string

func (e limitError) Error() string { return string(e) }

func isLimit(err error) bool {
	_, ok := errors.AsType[limitError](err)
	return ok
}

type refusal struct {
	err limitError
	at  time.Time
}

// permit reserves a place within a limit. Its holder writes the status that takes the place, and then releases the permit.
type permit struct {
	limiter *rolloutLimiter
	key     proxy.Key
}

// release ends the reservation. A failed write may have taken effect, so the place stays counted until the record is read again.
func (p permit) release() {
	p.limiter.mu.Lock()
	defer p.limiter.mu.Unlock()
	delete(p.limiter.permits, p.key)
}

// permitCreate returns a permit for an instance of p, or a limitError if its provider has limit others. Zero means no limit.
func (l *rolloutLimiter) permitCreate(ctx context.Context, store proxy.Store, p *proxy.Proxy, limit int) (permit, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	u := usageOf(p)
	u.current = p.Spec.Provider
	if limit > 0 {
		if err := l.resync(ctx, store); err != nil {
			return permit{}, err
		}
		if l.count.instances(u.current, p.Key) >= limit {
			return permit{}, limitError(fmt.Sprintf("MaxInstances: provider %q has all %d instances that it may have", u.current, limit))
		}
	}
	return l.reserve(p.Key, u), nil
}

// permitRetire returns a permit to take p out of service, or a limitError if p has to wait.
func (l *rolloutLimiter) permitRetire(ctx context.Context, store proxy.Store, p *proxy.Proxy) (permit, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if err := l.checkRetireLocked(ctx, store, p); err != nil {
		return permit{}, err
	}
	u := usageOf(p)
	u.retiring = true
	return l.reserve(p.Key, u), nil
}

// checkRetire returns the error that permitRetire would return, and reserves nothing.
func (l *rolloutLimiter) checkRetire(ctx context.Context, store proxy.Store, p *proxy.Proxy) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.checkRetireLocked(ctx, store, p)
}

// checkRetireLocked allows a fifth of a provider's proxies to be replaced at once, and at least one.
func (l *rolloutLimiter) checkRetireLocked(ctx context.Context, store proxy.Store, p *proxy.Proxy) error {
	u := usageOf(p)
	if u.retiring { // it has its place already
		return nil
	}
	if err := l.resync(ctx, store); err != nil {
		return err
	}
	total, retiring := l.count.peers(u)
	limit := max(1, total/5)
	if retiring < limit {
		return nil
	}
	group := [2]string{u.current, u.desired}
	if time.Since(l.refusals[group].at) >= refusalAge {
		if l.refusals == nil {
			l.refusals = map[[2]string]refusal{}
		}
		text := fmt.Sprintf("replacement waits for its turn: %d of at most %d proxies of provider %q are being replaced", retiring, limit, u.current)
		l.refusals[group] = refusal{limitError(text), time.Now()}
	}
	return l.refusals[group].err
}

func (l *rolloutLimiter) reserve(k proxy.Key, u usage) permit {
	if l.permits == nil {
		l.permits = map[proxy.Key]usage{}
	}
	l.permits[k] = u
	l.count.set(k, u)
	return permit{l, k}
}

// resync rebuilds the count if that is due.
func (l *rolloutLimiter) resync(ctx context.Context, store proxy.Store) error {
	if time.Now().Before(l.resyncAt) {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, storeTimeout)
	defer cancel()
	records, err := proxy.View(ctx, store)
	if err != nil {
		return fmt.Errorf("count the proxies of the provider: %w", err)
	}
	l.count = instanceCount{}
	for _, p := range records.All() {
		l.count.set(p.Key, usageOf(p))
	}
	for k, u := range l.permits {
		l.count.set(k, u)
	}
	l.resyncAt = time.Now().Add(max(resyncFloor, time.Duration(records.Len())*resyncPerRecord))
	return nil
}

// update counts a record as a pass has read or written it.
func (l *rolloutLimiter) update(p *proxy.Proxy) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.count.set(p.Key, usageOf(p))
}

// remove stops counting a record that is gone.
func (l *rolloutLimiter) remove(k proxy.Key) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.count.set(k, usage{})
}
