package scheduler

import (
	"context"
	"sync"

	"github.com/proxyfleet/fleet/provider"
	"github.com/proxyfleet/fleet/proxy"
	"github.com/proxyfleet/fleet/reconcile"
)

// maxQueued bounds the snapshots that wait for a pass. Further passes read their records again.
const maxQueued = 1024

// tracker reads a record once for each change, and shares that snapshot: with the feed, the change filter, the choice of a lane
// and the pass that follows. The feed comes first, so a proxy is closed to new leases before a pass deletes its instance.
type tracker struct {
	reconciler *reconcile.Reconciler

	// passing is taken by a pass before mu, so that an event waits for one pass and not for hundreds.
	passing sync.Mutex

	mu        sync.Mutex // makes reading and feeding one step, so an older snapshot never overwrites a newer one
	feed      *feed
	filter    *changeFilter
	providers map[proxy.Key]string             // as last read
	queued    map[proxy.Key]reconcile.Snapshot // for passes that wait in the queue
}

func newTracker(r *reconcile.Reconciler, f *feed) *tracker {
	return &tracker{reconciler: r, feed: f, filter: newChangeFilter(),
		providers: map[proxy.Key]string{}, queued: map[proxy.Key]reconcile.Snapshot{}}
}

// recordChanged handles an event of the store. It reports whether the caller must queue a pass, and whether that is because
// the record is new to the tracker.
func (t *tracker) recordChanged(ctx context.Context, k proxy.Key) (changed, first bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	s := t.read(ctx, k)
	first = !t.filter.knows(k)
	changed = t.filter.changed(s)
	if _, waits := t.queued[k]; changed || waits {
		t.keep(s)
	}
	return changed, first
}

// verdictChanged handles an event of the health engine. The caller must queue a pass.
func (t *tracker) verdictChanged(ctx context.Context, k proxy.Key) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.keep(t.read(ctx, k))
}

// keep saves a snapshot for the next pass, if there is room. It always replaces an older one. The caller holds mu.
func (t *tracker) keep(s reconcile.Snapshot) {
	if _, waits := t.queued[s.Key]; waits || len(t.queued) < maxQueued {
		t.queued[s.Key] = s
	}
}

// instanceChanged handles a report of a provider. If it returns a proxy, the caller must queue a pass.
func (t *tracker) instanceChanged(ctx context.Context, providerName string, in provider.Instance) (proxy.Key, bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	k, ok := t.feed.watched.report(providerName, in)
	if ok {
		t.keep(t.read(ctx, k))
	}
	return k, ok
}

func (t *tracker) provider(k proxy.Key) string {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.providers[k]
}

func (t *tracker) pass(ctx context.Context, k proxy.Key) reconcile.Outcome {
	s := t.take(ctx, k)
	out := t.reconciler.Pass(ctx, s)

	t.passing.Lock()
	defer t.passing.Unlock()
	t.mu.Lock()
	defer t.mu.Unlock()
	delete(t.queued, k) // a snapshot from during the pass may predate its writes
	if s.Err == nil && ctx.Err() == nil && affectsFeed(s.Record.Status, out.Record.Status) {
		t.read(ctx, k) // the watch may be far behind
	}
	return out
}

// affectsFeed reports whether a new status begins or ends probes or leases.
func affectsFeed(before, after proxy.Status) bool {
	a, b := before.Instance, after.Instance
	return before.Phase != after.Phase || a.Incarnation != b.Incarnation || a.Host != b.Host || a.Port != b.Port
}

// take returns the snapshot of the event that caused a pass. For a pass that a timer caused, it reads one.
func (t *tracker) take(ctx context.Context, k proxy.Key) reconcile.Snapshot {
	t.passing.Lock()
	defer t.passing.Unlock()
	t.mu.Lock()
	defer t.mu.Unlock()
	if s, ok := t.queued[k]; ok {
		return s
	}
	return t.read(ctx, k)
}

// read reads a record and feeds it. The caller holds mu.
func (t *tracker) read(ctx context.Context, k proxy.Key) reconcile.Snapshot {
	s := reconcile.Read(ctx, t.reconciler.Store, k)
	t.feed.update(ctx, s)
	s.Ended = s.Err == nil && t.feed.watched.ended(s.Record)
	if name := s.Provider(); name != "" {
		t.providers[k] = name
	} else {
		delete(t.providers, k)
	}
	return s
}
