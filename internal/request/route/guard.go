package route

import (
	"context"
	"io"
	"time"

	"github.com/proxyfleet/fleet/internal/panics"
	"github.com/proxyfleet/fleet/lease"
	"github.com/proxyfleet/fleet/traffic"
)

// guardStore returns the store of a configuration with its panics turned into errors. Optional interfaces are found through Unwrap,
// which leads past a wrapper, so each one that the store has gets a wrapper of its own.
func guardStore(c Config, g *panics.Guard) lease.Store {
	has := abilitiesOf(c.Store)
	var all lease.Store = guardedStore{storeLink{c.Store, g}, c.Library}
	if has.signs != nil {
		all = guardedSigns{storeLink{all, g}, has.signs}
	}
	if has.idler != nil {
		all = guardedIdler{storeLink{all, g}, has.idler}
	}
	if receipts, ok := has.sink.(traffic.ReceiptSink); ok {
		all = guardedReceipts{guardedSink{storeLink{all, g}, has.sink}, receipts}
	} else if has.sink != nil {
		all = guardedSink{storeLink{all, g}, has.sink}
	}
	if has.pacer != nil {
		all = guardedPacer{storeLink{all, g}, has.pacer}
	}
	return all
}

// storeLink is one wrapper in the chain.
type storeLink struct {
	lease.Store
	guard *panics.Guard
}

func (s storeLink) Unwrap() lease.Store { return s.Store }

type guardedStore struct {
	storeLink
	inLibrary bool // as in Config
}

func (s guardedStore) Acquire(ctx context.Context, r lease.Request) (_ lease.Grant, err error) {
	if !s.inLibrary {
		defer s.guard.Recover(panics.LeaseStore, "Acquire", &err)
	}
	return s.Store.Acquire(ctx, r)
}

func (s guardedStore) Renew(ctx context.Context, id string, ttl time.Duration) (_ lease.Lease, err error) {
	defer s.guard.Recover(panics.LeaseStore, "Renew", &err)
	return s.Store.Renew(ctx, id, ttl)
}

func (s guardedStore) Release(ctx context.Context, id string) (err error) {
	defer s.guard.Recover(panics.LeaseStore, "Release", &err)
	return s.Store.Release(ctx, id)
}

func (s guardedStore) Report(ctx context.Context, id string, r lease.Report) (err error) {
	defer s.guard.Recover(panics.LeaseStore, "Report", &err)
	return s.Store.Report(ctx, id, r)
}

type guardedPacer struct {
	storeLink
	inner lease.Pacer
}

func (s guardedPacer) Admit(ctx context.Context, id, target string, wait time.Duration) (_ bool, err error) {
	defer s.guard.Recover(panics.LeaseStore, "Admit", &err)
	return s.inner.Admit(ctx, id, target, wait)
}

type guardedSigns struct {
	storeLink
	inner lease.SignStore
}

func (s guardedSigns) Signs(ctx context.Context) (_ lease.SignTable, err error) {
	defer s.guard.Recover(panics.LeaseStore, "Signs", &err)
	return s.inner.Signs(ctx)
}

type guardedIdler struct {
	storeLink
	inner lease.Idler
}

func (s guardedIdler) SetIdle(ctx context.Context, idle map[string]bool) (err error) {
	defer s.guard.Recover(panics.LeaseStore, "SetIdle", &err)
	return s.inner.SetIdle(ctx, idle)
}

type guardedSink struct {
	storeLink
	inner traffic.Sink
}

func (s guardedSink) AddTraffic(ctx context.Context, b traffic.Batch) (err error) {
	defer s.guard.Recover(panics.LeaseStore, "AddTraffic", &err)
	return s.inner.AddTraffic(ctx, b)
}

type guardedReceipts struct {
	guardedSink
	receipts traffic.ReceiptSink
}

func (s guardedReceipts) DeliverTraffic(ctx context.Context, b traffic.Batch) (_ traffic.Receipt, err error) {
	defer s.guard.Recover(panics.LeaseStore, "DeliverTraffic", &err)
	return s.receipts.DeliverTraffic(ctx, b)
}

// guardedBody is the body of a response, for a goroutine of the router to read.
type guardedBody struct {
	io.ReadCloser
	guard *panics.Guard
}

func (b guardedBody) Read(p []byte) (_ int, err error) {
	defer b.guard.Recover(panics.Transport, "Body.Read", &err)
	return b.ReadCloser.Read(p)
}

// cleanAfterPanic calls do. If that panics, it calls clean, and lets the panic go on with its stack.
func cleanAfterPanic(do, clean func()) {
	returned := false
	defer func() {
		if !returned {
			clean()
		}
	}()
	do()
	returned = true
}
