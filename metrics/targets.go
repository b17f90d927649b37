package metrics

import (
	"github.com/prometheus/client_golang/prometheus"

	"github.com/proxyfleet/fleet/lease"
)

// newTargets collects the series of the rules for targets. The label is the name of a rule, never a text that a client sent.
func newTargets(stats func() []lease.TargetStats) prometheus.Collector {
	grants := desc("target_grants_total", "Leases granted for the targets of a rule.", "target")
	bans := desc("target_bans_total", "Reports of a ban by the targets of a rule.", "target")
	limits := desc("target_rate_limits_total", "Reports of a rate limit by the targets of a rule.", "target")
	waits := desc("target_waits_total", "Requests for the targets of a rule that had to wait for a proxy.", "target")
	waited := desc("target_wait_seconds_total", "Time that requests for the targets of a rule have waited for a proxy.", "target")
	cooling := desc("target_cooling_proxies", "Proxies in cooldown for a target of a rule.", "target")
	return readings{[]*prometheus.Desc{grants, bans, limits, waits, waited, cooling}, func(ch chan<- prometheus.Metric) {
		for _, s := range stats() {
			count := func(d *prometheus.Desc, n float64) {
				ch <- prometheus.MustNewConstMetric(d, prometheus.CounterValue, n, s.Name)
			}
			count(grants, float64(s.Grants))
			count(bans, float64(s.Bans))
			count(limits, float64(s.RateLimits))
			count(waits, float64(s.Waits))
			count(waited, s.Waited.Seconds())
			ch <- gauge(cooling, float64(len(s.Cooling)), s.Name)
		}
	}}
}
