package startup

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/proxyfleet/fleet/internal/carryover"
	"github.com/proxyfleet/fleet/internal/testbed/testenv"
	"github.com/proxyfleet/fleet/lease"
	"github.com/proxyfleet/fleet/listsource"
	"github.com/proxyfleet/fleet/pool"
	"github.com/proxyfleet/fleet/proxy"
)

func TestRunsWaitForASilentProxyOnlyNowAndThen(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		records := proxy.NewMemory(proxy.MemoryConfig{Fleet: "test"})
		for _, name := range []string{"good", "silent"} {
			spec := proxy.Spec{Mode: proxy.External, Endpoint: &proxy.Endpoint{Scheme: proxy.HTTP, Host: name + ".test", Port: 80}}
			_, err := records.Put(t.Context(), proxy.Key{Namespace: "default", Name: name}, proxy.Declaration{Spec: spec}, "test")
			testenv.Check(t, err)
		}
		leases, err := lease.NewMemory(lease.Config{})
		testenv.Check(t, err)
		leases.Set(lease.Candidate{Key: "default/good", Healthy: true, MaxLeases: 1})
		var earlier map[string]carryover.Verdict
		for run, want := range []time.Duration{shortGrace, 0, 0, shortGrace, 0} {
			verdicts := carryover.NewVerdicts()
			verdicts.Restore(earlier)
			f := Fleet{
				Started: time.Now(), Records: records, Leases: leases, Failing: verdicts.IsFailing,
				Statuses: func() map[proxy.Key]listsource.Status { return nil },
				Pools:    func(context.Context) ([]*pool.Pool, error) { return nil, nil },
			}
			if _, err := Wait(t.Context(), f.Census, func(Census) {}); err != nil || time.Since(f.Started) != want {
				t.Errorf("run %d waits for %v, want %v: %v", run, time.Since(f.Started), want, err)
			}
			verdicts.Probed("default/good", carryover.Verdict{At: time.Now(), Healthy: true})
			verdicts.Canceled("default/silent", time.Second)
			earlier = verdicts.Own()
			<-time.After(4 * time.Minute)
		}
	})
}
