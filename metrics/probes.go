package metrics

import (
	"cmp"
	"maps"
	"slices"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/proxyfleet/fleet/health"
)

// probes are the series of each proxy's probes. It implements health.Recorder.
//
// The engine records a probe with its lock held, so a scrape of many proxies must not keep it waiting: the vectors of the
// Prometheus library are locked while a scrape reads them, and forget a proxy by looking at all of them.
type probes struct {
	readings
	bytes   atomic.Int64
	mu      sync.Mutex
	proxies map[string]*probed
	order   func() []*probed // returns the proxies by key; nil after one has come or gone
}

// probed is what the probes of one proxy found.
type probed struct {
	key      string // never changes
	count    uint64
	seconds  float64
	failures []failures // sorted by party
}

// failures are those of one party. Few parties ever fail in one proxy.
type failures struct {
	party health.Party
	count uint64
}

const bytesName = namespace + "_healthcheck_bytes_total"

// The series of each proxy.
const (
	durationName = namespace + "_healthcheck_duration_seconds"
	durationHelp = "Probe duration, until the response headers or the failure."
	failuresName = namespace + "_healthcheck_failures_total"
	failuresHelp = "Failed probes, by the party at fault: config, dial, proxy_tls, proxy_auth, proxy_traffic, " +
		"proxy_refusal, proxy_protocol, tls, target, status or timeout."
)

func newProbes() *probes {
	duration := prometheus.NewDesc(durationName, durationHelp, []string{"proxy"}, nil)
	failed := prometheus.NewDesc(failuresName, failuresHelp, []string{"proxy", "party"}, nil)
	p := &probes{proxies: map[string]*probed{}}
	p.readings = readings{[]*prometheus.Desc{duration, failed}, func(ch chan<- prometheus.Metric) {
		for of := range p.all {
			ch <- prometheus.MustNewConstSummary(duration, of.count, of.seconds, nil, of.key)
			for _, f := range of.failures {
				ch <- prometheus.MustNewConstMetric(failed, prometheus.CounterValue, float64(f.count), of.key, string(f.party))
			}
		}
	}}
	return p
}

// totals returns the series of all probes together.
func (p *probes) totals() prometheus.Collector {
	return prometheus.NewCounterFunc(prometheus.CounterOpts{
		Name: bytesName, Help: "Bytes sent and received by probes.",
	}, func() float64 { return float64(p.bytes.Load()) })
}

// Probed counts a probe.
func (p *probes) Probed(key string, r health.Result) {
	p.mu.Lock()
	defer p.mu.Unlock()
	of := p.proxies[key]
	if of == nil {
		of = &probed{key: key}
		p.proxies[key], p.order = of, nil
	}
	p.bytes.Add(r.Bytes)
	of.count++
	of.seconds += r.Latency.Seconds()
	if !r.OK {
		of.failed(r.Party)
	}
}

func (p *probed) failed(party health.Party) {
	i, found := slices.BinarySearchFunc(p.failures, party, func(f failures, party health.Party) int { return cmp.Compare(f.party, party) })
	if !found {
		p.failures = slices.Insert(p.failures, i, failures{party: party})
	}
	p.failures[i].count++
}

// Forgotten drops the series of a proxy.
func (p *probes) Forgotten(key string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	delete(p.proxies, key)
	p.order = nil
}

// sorted returns the proxies by key, and sorts only if they have changed. A registry sorts all series at each scrape, which
// takes linear time only if they arrive in order.
func (p *probes) sorted() []*probed {
	p.mu.Lock()
	if p.order == nil {
		all := slices.Collect(maps.Values(p.proxies))
		p.order = sync.OnceValue(func() []*probed {
			slices.SortFunc(all, func(a, b *probed) int { return strings.Compare(a.key, b.key) })
			return all
		})
	}
	order := p.order
	p.mu.Unlock()
	return order()
}

// all yields a copy of what the probes of each proxy found, by key. The copy is valid until the next one.
func (p *probes) all(yield func(*probed) bool) {
	var c probed
	for _, of := range p.sorted() {
		p.mu.Lock()
		c = probed{of.key, of.count, of.seconds, append(c.failures[:0], of.failures...)}
		p.mu.Unlock()
		if !yield(&c) {
			return
		}
	}
}

// writeText writes the series that Collect sends, in the text format.
func (p *probes) writeText(w *textWriter) {
	w.family(durationName, "summary", durationHelp)
	for of := range p.all {
		if !w.sample(durationName+"_sum", of.seconds, "proxy", of.key) || !w.sample(durationName+"_count", float64(of.count), "proxy", of.key) {
			return
		}
	}
	w.family(failuresName, "counter", failuresHelp)
	for of := range p.all {
		for _, f := range of.failures {
			if !w.sample(failuresName, float64(f.count), "party", string(f.party), "proxy", of.key) {
				return
			}
		}
	}
}
