// Package teardown deletes the instances that a store records, through the reconciler, and reports those that are left.
package teardown

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/proxyfleet/fleet"
	"github.com/proxyfleet/fleet/internal/pause"
	"github.com/proxyfleet/fleet/pool"
	"github.com/proxyfleet/fleet/provider"
	"github.com/proxyfleet/fleet/proxy"
)

const (
	// DefaultTimeout is twice the Settle of a cloud.
	DefaultTimeout = 10 * time.Minute
	// lastRetry bounds the backoff, so that a host that returns is noticed before the timeout.
	lastRetry = 15 * time.Second
)

// Teardown ends a fleet. No other writer may use its stores.
type Teardown struct {
	// Fleet configures the reconciler, except for its store.
	Fleet fleet.Config
	Store *proxy.Memory
	Pools pool.Store
	// Records names the store in errors.
	Records string
	// Confirm, Progress and Timeout are described in package service. The functions may be nil.
	Confirm  func([]*proxy.Proxy) error
	Progress func([]*proxy.Proxy)
	Timeout  time.Duration
}

// Run returns nil if no instance of the fleet is left.
func (t *Teardown) Run(ctx context.Context) error {
	records, err := t.managed(ctx)
	if err != nil {
		return err
	}
	doomed := withInstances(records)
	f, err := t.newFleet(records)
	if err != nil {
		return err
	}
	if t.Confirm != nil && len(doomed) > 0 {
		if err := t.Confirm(withInstances(records)); err != nil {
			return err
		}
	}
	if err := t.undeclare(ctx, records); err != nil {
		return err
	}

	ctx, stop := context.WithCancel(ctx)
	defer stop()
	ended := make(chan error, 1)
	go func() {
		ended <- f.Run(ctx)
		stop()
	}()
	left, err := t.await(ctx)
	if err == nil { // providers answer only while the fleet runs
		err = errors.Join(t.undeleted(left), t.unrecorded(ctx, doomed))
	}
	stop()
	return errors.Join(err, <-ended)
}

// managed returns the records that may have or get an instance.
func (t *Teardown) managed(ctx context.Context) (records []*proxy.Proxy, _ error) {
	all, err := proxy.View(ctx, t.Store)
	if err != nil {
		return nil, err
	}
	for _, p := range all.All() {
		if p.Spec.Mode != proxy.External || p.Status.Instance.ID != "" {
			records = append(records, p.Clone())
		}
	}
	return records, nil
}

// withInstances returns copies of the records whose deletion asks a provider.
func withInstances(records []*proxy.Proxy) (with []*proxy.Proxy) {
	for _, p := range records {
		if p.Status.Instance.ID != "" && p.Annotations[proxy.SkipCleanupAnnotation] != "true" {
			with = append(with, p.Clone())
		}
	}
	return with
}

// newFleet returns a fleet that knows only some records, and only the instances that they name.
func (t *Teardown) newFleet(records []*proxy.Proxy) (*fleet.Fleet, error) {
	c, store := t.Fleet, partialStore{t.Store, map[proxy.Key]bool{}}
	for _, p := range records {
		store.keys[p.Key] = true
	}
	c.Store, c.Providers = store, map[string]provider.Provider{}
	for name, p := range t.Fleet.Providers {
		c.Providers[name] = newRecorded(p, records)
	}
	c.Intervals = c.Intervals.WithDefaults()
	c.Intervals.FirstRetry, c.Intervals.LastRetry = min(c.Intervals.FirstRetry, lastRetry), min(c.Intervals.LastRetry, lastRetry)
	return fleet.New(c)
}

// undeclare begins all deletions. The pools come last, so that an interruption leaves no live member without its pool.
func (t *Teardown) undeclare(ctx context.Context, records []*proxy.Proxy) error {
	for _, p := range records {
		if err := t.Store.Delete(ctx, p.Key); err != nil {
			return err
		}
	}
	pools, err := t.Pools.List(ctx)
	for _, p := range pools {
		err = errors.Join(err, t.Pools.Remove(ctx, p))
	}
	return err
}

// await returns the records that are left at the timeout.
func (t *Teardown) await(ctx context.Context) ([]*proxy.Proxy, error) {
	deadline := time.Now().Add(t.Timeout)
	for {
		left, err := t.managed(context.WithoutCancel(ctx))
		if err != nil {
			return nil, err
		}
		if t.Progress != nil {
			t.Progress(withInstances(left))
		}
		if len(left) == 0 || !time.Now().Before(deadline) {
			return left, nil
		}
		if !pause.For(ctx, time.Second) {
			return nil, fmt.Errorf("interrupted, so instances may keep running; run down again: %w", ctx.Err())
		}
	}
}

// partialStore announces only some records, so that the others are neither probed nor written.
type partialStore struct {
	proxy.Store
	keys map[proxy.Key]bool
}

func (s partialStore) Watch(ctx context.Context, fn func(proxy.Key)) error {
	return s.Store.Watch(ctx, func(k proxy.Key) {
		if s.keys[k] {
			fn(k)
		}
	})
}
