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
	arrived map[string]*sync.WaitGroup // by lease ID
}

func (b barrier) Release(_ context.Context, id string) error {
	b.arrived[id].Done()
	b.arrived[id].Wait()
	return nil
}

func TestConcurrentCallsKeepTheirConnections(t *testing.T) {
	const calls = 32
	store := barrier{arrived: map[string]*sync.WaitGroup{"first": {}, "second": {}}}
	for _, arrived := range store.arrived {
		arrived.Add(calls)
	}
	c := serve(t, discovery.Config{Leases: store})
	var dials atomic.Int32
	ctx := httptrace.WithClientTrace(t.Context(), &httptrace.ClientTrace{ConnectStart: func(_, _ string) { dials.Add(1) }})
	for id := range store.arrived {
		var wave sync.WaitGroup
		for range calls {
			wave.Go(func() {
				if err := c.Release(ctx, id); err != nil {
					t.Error(err)
				}
			})
		}
		wave.Wait()
	}
	if n := dials.Load(); n > calls*3/2 { // net/http may drop a few on a busy machine
		t.Errorf("two waves of %d calls have made %d connections", calls, n)
	}
}
