package metrics

import (
	"context"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/proxyfleet/fleet/pool"
	"github.com/proxyfleet/fleet/proxy"
)

// newPools collects the series of the pools. The label is namespace/name.
func newPools(list func(context.Context) ([]*pool.Pool, error)) prometheus.Collector {
	desired := desc("pool_desired_members", "Desired size of a pool.", "pool")
	members := desc("pool_members", "Members of a pool, by state: ready, unready or leaving.", "pool", "state")
	limited := desc("pool_limited", "Whether a limit or a failure keeps a pool from a change that is due (1) or not (0).", "pool")
	seconds := desc("pool_instance_seconds_total", "Total lifetime of a pool's instances.", "pool")
	return readings{[]*prometheus.Desc{desired, members, limited, seconds}, func(ch chan<- prometheus.Metric) {
		ctx, cancel := context.WithTimeout(context.Background(), readTimeout)
		defer cancel()
		pools, _ := list(ctx) // a cluster without the CRD has no pools, and its store logs that
		for _, p := range pools {
			s, name, isLimited := p.Status, p.Key.String(), 0.0
			if s.Condition(pool.Limited).Status == proxy.True {
				isLimited = 1
			}
			ch <- gauge(desired, float64(s.Desired), name)
			ch <- gauge(members, float64(s.Ready), name, "ready")
			ch <- gauge(members, float64(s.Replicas-s.Ready), name, "unready")
			ch <- gauge(members, float64(s.Leaving), name, "leaving")
			ch <- gauge(limited, isLimited, name)
			ch <- prometheus.MustNewConstMetric(seconds, prometheus.CounterValue, s.Usage.Hours(time.Now())*3600, name)
		}
	}}
}
