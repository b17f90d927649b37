package valkeylog_test

import (
	"errors"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/proxyfleet/fleet/internal/testbed/poll"
	"github.com/proxyfleet/fleet/internal/testbed/valkeytest"
	"github.com/proxyfleet/fleet/lease"
)

// A successor takes a full engine over, and its deletions make room although they follow a write.
func TestFullEngineIsTakenOver(t *testing.T) {
	t.Parallel()
	valkeytest.Each(t, func(t *testing.T, program string) {
		engine := valkeytest.Start(t, program).Released()
		url := engine.URL(longTerm)
		log := open(t, url)
		var deletions []lease.Record
		for i := range 400 {
			write(t, log, lease.Record{Lease: strconv.Itoa(i), Target: strings.Repeat("x", 10_000)})
			deletions = append(deletions, lease.Record{Lease: strconv.Itoa(i), Gone: true})
		}
		engine.Limit(-2 << 20)
		must(t, log.Close())

		log = open(t, url)
		if err := log.Sync(t.Context(), log.Append(lease.Record{Lease: "kept"})); !errors.Is(err, lease.ErrNotReady) {
			t.Errorf("Sync on a full engine: %v", err)
		}
		write(t, log, deletions...)
		must(t, log.Ready())
		wantStored(t, log, url, 1)
	})
}

// A load balancer sends nothing to a store that is not ready, so the records must expire without a call.
func TestFullEngineEmptiesWithoutCalls(t *testing.T) {
	t.Parallel()
	valkeytest.Each(t, func(t *testing.T, program string) {
		engine := valkeytest.Start(t, program).Released()
		store, err := lease.NewMemory(lease.Config{Log: open(t, engine.URL(longTerm)), CooldownWindow: time.Second})
		must(t, err)
		store.Set(lease.Candidate{Key: "a", MaxLeases: 1, Healthy: true})
		g, err := store.Acquire(t.Context(), lease.Request{TTL: time.Second})
		must(t, err)
		engine.Await(g.Leases[0].ID, "HKEYS", "{test}:log")
		engine.Do("CONFIG", "SET", "maxmemory", "1")
		poll.Until(t, "the lease is deleted", func() bool { return !strings.Contains(engine.Do("HKEYS", "{test}:log"), g.Leases[0].ID) })
	})
}
