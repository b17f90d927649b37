package metrics

import "github.com/prometheus/client_golang/prometheus"

// ReadLeaseLog has each scrape ask whether a remote lease log can be used. It is called at most once.
func (p *Process) ReadLeaseLog(ready func() error) error {
	return p.register(prometheus.NewGaugeFunc(prometheus.GaugeOpts{
		Namespace: namespace, Name: "lease_log_unavailable",
		Help: "Whether the process grants no leases because it cannot open or write the lease log (1), or not (0). Only with a URL in --leases.",
	}, func() float64 {
		if ready() != nil {
			return 1
		}
		return 0
	}))
}
