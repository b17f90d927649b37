package pool

import (
	"fmt"
	"testing"
	"time"

	"github.com/proxyfleet/fleet/lease"
	"github.com/proxyfleet/fleet/proxy"
)

// passOver returns a pass, with a recount, over a pool of Ready members.
func passOver(t testing.TB, n int32) func() {
	spec := Spec{Template: proxy.Spec{Provider: "lab"}, Replicas: &n, MaxInstances: n, MaxAge: proxy.Duration(24 * time.Hour), Demand: &Demand{}}
	p := &Pool{Key: proxy.Key{Namespace: "crawl", Name: "p"}, Generation: 1, Spec: spec}
	records := proxy.NewMemory(proxy.MemoryConfig{})
	leases, _ := lease.NewMemory(lease.Config{})
	for i := range n {
		k := proxy.Key{Namespace: "crawl", Name: fmt.Sprint("p-", i)}
		status := proxy.Status{Phase: proxy.Ready, Instance: proxy.Instance{Incarnation: k.Name, Planned: proxy.At(time.Now())}}
		records.Restore(&proxy.Record{Source: p.MemberSource(), Proxy: proxy.Proxy{Key: k, UID: k.Name, Spec: spec.memberSpec("p", ""), Status: status}})
		leases.Set(lease.Candidate{Key: k.String(), Healthy: true, MaxLeases: 10})
	}
	c, _ := New(Config{Pools: NewMemory(nil, p), Members: records, Leases: leases})
	c.passAll(t.Context())
	c.passes.Wait()
	if got, _ := c.cfg.Pools.Get(t.Context(), p.Key); got.Status.Ready != int(n) {
		t.Fatalf("status: %+v", got.Status)
	}
	return func() {
		c.states = nil
		c.passAll(t.Context())
		c.passes.Wait()
	}
}

func TestPassAllocatesInProportion(t *testing.T) {
	if small, large := testing.AllocsPerRun(2, passOver(t, 100)), testing.AllocsPerRun(2, passOver(t, 1000)); large > 12*small {
		t.Errorf("a pass allocates %v times for 100 members, and %v times for 1,000", small, large)
	}
}

// BenchmarkPass compares passes over 1,000 and 100 members. Each turn has the same number of members in all, so that a busy
// machine interrupts both alike.
func BenchmarkPass(b *testing.B) {
	small, large := passOver(b, 100), passOver(b, 1000)
	var inLarge time.Duration
	for b.Loop() {
		for range 10 {
			small()
		}
		began := time.Now()
		large()
		inLarge += time.Since(began)
	}
	b.ReportMetric(10*float64(inLarge)/float64(b.Elapsed()-inLarge), "ratio")
}
