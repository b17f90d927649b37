package metrics

import "github.com/prometheus/client_golang/prometheus"

// ReadDocuments adds the series of a process that follows files. Each scrape calls unapplied, which reports whether the latest
// edit was refused or could not be stored. ReadDocuments is called at most once.
func (p *Process) ReadDocuments(unapplied func() bool) error {
	d := desc("documents_unapplied", "Whether the latest edit of the documents or lists is not applied (1) or is (0).")
	return p.register(readings{[]*prometheus.Desc{d}, func(ch chan<- prometheus.Metric) {
		value := 0.0
		if unapplied() {
			value = 1
		}
		ch <- gauge(d, value)
	}})
}
