package metrics

import "github.com/prometheus/client_golang/prometheus"

// ReadElection has each scrape of a replica ask whether it knows of no leader. It is called at most once.
func (p *Process) ReadElection(leaderless func() bool) error {
	return p.register(prometheus.NewGaugeFunc(prometheus.GaugeOpts{
		Namespace: namespace, Name: "leader_missing",
		Help: "Whether the replica knows of no leader with a valid Lease (1), or of one (0). Only with --kubernetes.",
	}, func() float64 {
		if leaderless() {
			return 1
		}
		return 0
	}))
}
