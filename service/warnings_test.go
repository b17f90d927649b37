package service_test

import (
	"context"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"github.com/proxyfleet/fleet/pool"
	"github.com/proxyfleet/fleet/provider/providertest"
	"github.com/proxyfleet/fleet/proxy"
)

// editedPools holds pools that a cluster may have accepted, although they are invalid.
type editedPools struct {
	*pool.Memory
	invalid atomic.Bool
}

func (e *editedPools) List(ctx context.Context) ([]*pool.Pool, error) {
	pools, err := e.Memory.List(ctx)
	for _, p := range pools {
		if e.invalid.Load() {
			p.Spec.Zones = []string{"a", "a"}
		}
	}
	return pools, err
}

func TestInvalidPoolIsAWarningUntilItIsFixed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, pools := newConfig(t, &providertest.Memory{}), &editedPools{Memory: pool.NewMemory(nil)}
		c.StateFile, c.Store, c.Pools = "", proxy.NewMemory(proxy.MemoryConfig{Fleet: c.Fleet}), pools
		s := open(t, c)
		spec := pool.Spec{Template: proxy.Spec{Provider: "lab"}, Replicas: new(int32(1)), MaxInstances: 1}
		check(t, pools.Put(t.Context(), proxy.Key{Namespace: "default", Name: "eu"}, spec, "test"))
		for _, invalid := range []bool{false, true, false} {
			pools.invalid.Store(invalid)
			if got := request(s.Handler(), "GET", "/v1/warnings", "").Body.String(); strings.Contains(got, "pool is invalid") != invalid {
				t.Errorf("got %s, want a warning: %t", got, invalid)
			}
		}
	})
}
