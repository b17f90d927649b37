package fleet

import (
	"context"
	"fmt"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"github.com/proxyfleet/fleet/proxy"
)

// countingStore counts the reads of a store.
type countingStore struct {
	proxy.Store
	lists, gets, inputs atomic.Int64
}

func (s *countingStore) List(ctx context.Context) ([]*proxy.Proxy, error) {
	s.lists.Add(1)
	return s.Store.List(ctx)
}

func (s *countingStore) Get(ctx context.Context, k proxy.Key) (*proxy.Proxy, error) {
	s.gets.Add(1)
	return s.Store.Get(ctx, k)
}

func (s *countingStore) Inputs(ctx context.Context, p *proxy.Proxy) (proxy.Inputs, error) {
	s.inputs.Add(1)
	return s.Store.Inputs(ctx, p)
}

// The cost of a call of Ready does not depend on the number of records.
func TestReadyIsCheap(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const calls = 200
		store := &countingStore{}
		s := newSite(t, func(c *Config) {
			store.Store = slowWatch{Memory: c.Store.(*proxy.Memory)}
			c.Store = store
		})
		for i := range 50 {
			s.declare(fmt.Sprintf("p%d", i), proxy.Spec{Provider: "memory"})
		}
		s.run()
		synctest.Wait()
		for range calls {
			if s.Ready(t.Context()) == nil {
				t.Fatal("ready before any record was delivered")
			}
		}
		if lists, gets := store.lists.Load(), store.gets.Load(); lists > 1 || gets > calls {
			t.Errorf("%d calls made %d lists and %d reads", calls, lists, gets)
		}
	})
}
