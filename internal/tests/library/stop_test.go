package library

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/proxyfleet/fleet"
	"github.com/proxyfleet/fleet/internal/testbed/testenv"
	"github.com/proxyfleet/fleet/lease"
	"github.com/proxyfleet/fleet/proxy"
)

// Once its probes have ended, a fleet grants no lease. The holder of an open lease can still report and release.
func TestNoLeaseAfterRun(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f, err := fleet.New(fleet.Config{Fleet: "crawl", Store: proxy.NewMemory(proxy.MemoryConfig{Fleet: "crawl"})})
		testenv.Check(t, err)
		ctx, stop := context.WithCancel(t.Context())
		stopped, waited := make(chan error), make(chan error)
		go func() { stopped <- f.Run(ctx) }()
		synctest.Wait()
		leases := f.Leases()
		leases.Set(lease.Candidate{Key: "default/a", Healthy: true, MaxLeases: 1})
		grant, err := leases.Acquire(t.Context(), lease.Request{})
		testenv.Check(t, err)
		go func() {
			_, err := leases.Acquire(t.Context(), lease.Request{Wait: time.Minute})
			waited <- err
		}()
		synctest.Wait()

		stop()
		testenv.Check(t, <-stopped)
		id := grant.Leases[0].ID
		testenv.Check(t, leases.Report(t.Context(), id, lease.Report{Outcome: lease.OK}))
		testenv.Check(t, leases.Release(t.Context(), id))
		_, later := leases.Acquire(t.Context(), lease.Request{})
		for _, err := range []error{<-waited, later} {
			if !errors.Is(err, lease.ErrStopped) || !errors.Is(err, lease.ErrNotReady) {
				t.Errorf("Acquire returns %v", err)
			}
		}
	})
}
