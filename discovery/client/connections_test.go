package client_test

import (
	"context"
	"net/http/httptrace"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/proxyfleet/fleet/discovery"
)

// barrier is a store whose releases wait for each other.
type barrier struct {
	fixed
	waves map[string]*wave // by lease ID
}

type wave struct {
	arrived  atomic.Int32
	complete chan struct{}
}

const waveSize = 32

func (b barrier) Release(ctx context.Context, id string) error {
	w := b.waves[id]
	arrived := w.arrived.Add(1)
	if arrived == waveSize {
		close(w.complete)
	}
	select {
	case <-w.complete:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

func TestConcurrentCallsKeepTheirConnections(t *testing.T) {
	store := barrier{waves: map[string]*wave{"first": {complete: make(chan struct{})}, "second": {complete: make(chan struct{})}}}
	c := serve(t, discovery.Config{Leases: store})
	var dials atomic.Int32
	ctx := httptrace.WithClientTrace(t.Context(), &httptrace.ClientTrace{ConnectStart: func(_, _ string) { dials.Add(1) }})
	for id := range store.waves {
		var calls sync.WaitGroup
		for range waveSize {
			calls.Go(func() {
				if err := c.Release(ctx, id); err != nil {
					t.Error(err)
				}
			})
		}
		calls.Wait()
	}
	if n := dials.Load(); n > waveSize*3/2 { // net/http may drop a few on a busy machine
		t.Errorf("two waves of %d calls have made %d connections", waveSize, n)
	}
}
