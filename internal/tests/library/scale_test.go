package library

import (
	"context"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/proxyfleet/fleet"
	"github.com/proxyfleet/fleet/health"
	"github.com/proxyfleet/fleet/internal/testbed/testenv"
	"github.com/proxyfleet/fleet/proxy"
)

// slowDisk is a journal whose commits take 20 ms.
type slowDisk struct{ proxy.Journal }

func (slowDisk) Commit([]*proxy.Record, []proxy.Key) error {
	time.Sleep(20 * time.Millisecond)
	return nil
}

type passingProber struct{}

func (passingProber) Probe(context.Context, health.Target) health.Result {
	return health.Result{OK: true}
}

func TestManyProxiesOnSlowDisk(t *testing.T) {
	testenv.Long(t)
	synctest.Test(t, func(t *testing.T) {
		records := make([]proxy.Record, 2048) // more than the scheduler keeps snapshots of
		for i := range records {
			records[i].Key = proxy.Key{Namespace: "default", Name: fmt.Sprint("p", i)}
			records[i].Spec = proxy.Spec{Mode: proxy.External, Endpoint: &proxy.Endpoint{Scheme: proxy.HTTP, Host: "192.0.2.7", Port: 3128}}.Canonical()
		}
		store := proxy.NewMemory(proxy.MemoryConfig{Journal: slowDisk{}, Records: records})
		f, err := fleet.New(fleet.Config{Fleet: "test", Store: store, ExternalWorkers: 256, Health: health.Config{Prober: passingProber{}}})
		if err != nil {
			t.Fatal(err)
		}
		ctx, cancel := context.WithTimeout(t.Context(), 2*time.Second)
		defer cancel()
		if err := f.Run(ctx); err != nil {
			t.Fatal(err)
		}
		for _, r := range records {
			if !f.Leases().Offered(r.Key.String()) {
				t.Fatalf("%v is not offered after two seconds", r.Key)
			}
		}
	})
}
