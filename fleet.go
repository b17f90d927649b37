package fleet

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/proxyfleet/fleet/health"
	"github.com/proxyfleet/fleet/lease"
	"github.com/proxyfleet/fleet/provider"
	"github.com/proxyfleet/fleet/proxy"
	"github.com/proxyfleet/fleet/reconcile"
)

// Fleet keeps proxies as they are declared, and leases them.
type Fleet struct {
	cfg          Config
	reconciler   *reconcile.Reconciler
	tracker      *tracker
	readiness    *readiness
	engine       *health.Engine
	leases       *lease.Memory
	queue        atomic.Pointer[queue]    // nil until Run
	explainCalls map[string]chan struct{} // a semaphore for each provider
}

// New makes a fleet. It starts nothing and calls neither store nor provider; its error holds all problems of the configuration.
func New(c Config) (*Fleet, error) {
	problems := c.validate()
	c = c.withDefaults()
	f := &Fleet{cfg: c, readiness: &readiness{store: c.Store}, explainCalls: map[string]chan struct{}{}}
	for name := range c.Providers {
		f.explainCalls[name] = make(chan struct{}, maxExplainCalls)
	}
	var healthErr, leaseErr error
	f.engine, healthErr = health.New(c.Health)
	c.Lease.Failed = f.hurry(c.Lease.Failed)
	f.leases, leaseErr = lease.NewMemory(c.Lease)
	if err := errors.Join(problems, healthErr, leaseErr); err != nil {
		return nil, fmt.Errorf("fleet: configuration: %w", err)
	}
	hasher := reconcile.NewHasher(c.Fleet)
	f.reconciler = &reconcile.Reconciler{
		Fleet: c.Fleet, Store: c.Store, Providers: c.Providers, MaxInstances: c.MaxInstances, Hasher: hasher,
		Health: f.engine, Leases: f.leases, Started: time.Now(), Intervals: c.Intervals, Logger: c.Logger,
		Tracer: c.TracerProvider.Tracer("github.com/proxyfleet/fleet"), Recorder: c.Recorder,
	}
	f.tracker = newTracker(f.reconciler, &feed{hasher: hasher, engine: f.engine, leases: f.leases, defaults: c.HealthCheck,
		log: c.Logger, logins: map[proxy.Key]login{}})
	return f, nil
}

// hurry returns a function that schedules an immediate probe of a proxy that a crawler reported as failed.
func (f *Fleet) hurry(also func(string)) func(string) {
	return func(key string) {
		f.engine.Verify(key)
		if also != nil {
			also(key)
		}
	}
}

// Leases returns the lease store. It may be called before Run, which fills the store.
func (f *Fleet) Leases() *lease.Memory { return f.leases }

// Warnings returns one sentence for each probe URL that is suspect; see [health.Engine.Warnings].
func (f *Fleet) Warnings() []string { return f.engine.Warnings() }

// Ready returns nil once the health engine and the lease store know every record that existed at the start, and from then on.
// Providers never affect it. It is cheap enough to call for each request.
func (f *Fleet) Ready(ctx context.Context) error { return f.readiness.check(ctx) }

// Run runs the fleet until ctx ends. It then stops the passes, which cancel their provider calls, stops the providers, and returns
// nil. It returns an error if the watch of the store is lost or a provider fails for good; a new Fleet can continue from the
// same store. Run is called once.
func (f *Fleet) Run(ctx context.Context) error {
	providers, stopProviders := context.WithCancel(context.WithoutCancel(ctx))
	defer stopProviders()
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	var running, passing sync.WaitGroup
	var first sync.Once
	var failure error
	start := func(group *sync.WaitGroup, given context.Context, what string, run func(context.Context) error) {
		group.Go(func() {
			if err := run(given); err != nil && ctx.Err() == nil { // errors during shutdown are expected
				first.Do(func() { failure = fmt.Errorf("fleet: %s: %w", what, err) })
				stop()
			}
		})
	}
	for name, p := range f.cfg.Providers {
		if r, ok := provider.As[provider.Runner](p); ok {
			start(&running, providers, fmt.Sprintf("provider %q", name), r.Run)
		}
	}
	if f.waitUntilListening(ctx) {
		q := f.startQueue()
		start(&passing, ctx, "probes", f.engine.Run)
		start(&passing, ctx, "queue", q.run)
		start(&passing, ctx, "verdicts", func(ctx context.Context) error { return f.followVerdicts(ctx, q) })
		start(&passing, ctx, "watch of the store", func(ctx context.Context) error { return f.watch(ctx, q) })
		for name := range f.cfg.Providers {
			passing.Go(func() { f.followInstances(ctx, name, q) })
		}
	}
	<-ctx.Done()
	passing.Wait()
	stopProviders()
	running.Wait()
	return failure
}

// waitUntilListening waits until the providers that serve proxies in this process have opened their listeners, so that no lease
// names a closed port. It reports whether they have.
func (f *Fleet) waitUntilListening(ctx context.Context) bool {
	for _, p := range f.cfg.Providers {
		if o, ok := provider.As[provider.Opener](p); ok && o.Opened(ctx) != nil {
			return false
		}
	}
	return true
}

// startQueue creates the queue and publishes it to Queued and Explain.
func (f *Fleet) startQueue() *queue {
	q := newQueue(f.tracker, slices.Collect(maps.Keys(f.cfg.Providers)), f.cfg.Intervals, f.cfg.Logger)
	q.workers = map[string]int{"": f.cfg.ExternalWorkers}
	f.queue.Store(q)
	return q
}

// Queued returns how many proxies wait for a pass, by provider; the key "" counts proxies without a provider. It is cheap, and
// empty until Run starts.
func (f *Fleet) Queued() map[string]int {
	q := f.queue.Load()
	if q == nil {
		return nil
	}
	return q.depths()
}

// lastPass returns the last pass over a proxy, or nil.
func (f *Fleet) lastPass(k proxy.Key) *Pass {
	q := f.queue.Load()
	if q == nil {
		return nil
	}
	return q.last(k)
}

// watch follows the changes of the store.
func (f *Fleet) watch(ctx context.Context, q *queue) error {
	f.readiness.watching.Store(true)
	err := f.cfg.Store.Watch(ctx, func(k proxy.Key) {
		switch changed, first := f.tracker.recordChanged(ctx, k); {
		case first:
			q.addNew(k)
		case changed:
			q.add(k)
		}
		f.readiness.markDelivered(k)
	})
	if err == nil && ctx.Err() == nil {
		return errors.New("it ended")
	}
	return err
}

// followInstances follows a provider, if it is a [provider.Watcher].
func (f *Fleet) followInstances(ctx context.Context, name string, q *queue) {
	w, ok := provider.As[provider.Watcher](f.cfg.Providers[name])
	if !ok {
		return
	}
	w.Watch(ctx, func(in provider.Instance) {
		if k, ok := f.tracker.instanceChanged(ctx, name, in); ok {
			q.add(k)
		}
	})
}

// followVerdicts follows the health engine. An unhealthy proxy is closed to leases at once, even if its pass waits for a provider.
func (f *Fleet) followVerdicts(ctx context.Context, q *queue) error {
	for {
		select {
		case <-ctx.Done():
			return nil
		case key := <-f.engine.Events():
			namespace, name, _ := strings.Cut(key, "/")
			k := proxy.Key{Namespace: namespace, Name: name}
			f.tracker.verdictChanged(ctx, k)
			q.add(k)
		}
	}
}
