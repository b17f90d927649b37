package metrics

import (
	"github.com/prometheus/client_golang/prometheus"

	"github.com/proxyfleet/fleet/listsource"
	"github.com/proxyfleet/fleet/proxy"
)

// newLists collects the series of the ProxySources. The label is namespace/name.
func newLists(statuses func() map[proxy.Key]listsource.Status) prometheus.Collector {
	entries := desc("source_entries", "Entries of a source, by state: ready, unready or leaving.", "source", "state")
	failing := desc("source_failing", "Whether the latest list of a source could not be read or was rejected (1) or not (0).", "source")
	return readings{[]*prometheus.Desc{entries, failing}, func(ch chan<- prometheus.Metric) {
		for k, s := range statuses() {
			name, fails := k.String(), 0.0
			if s.Problem != "" {
				fails = 1
			}
			ch <- gauge(entries, float64(s.Ready), name, "ready")
			ch <- gauge(entries, float64(s.Entries-s.Ready), name, "unready")
			ch <- gauge(entries, float64(s.Leaving), name, "leaving")
			ch <- gauge(failing, fails, name)
		}
	}}
}
