package metrics

import (
	"strconv"
	"time"

	"github.com/prometheus/client_golang/prometheus"
)

// requests are the series of the HTTP API.
type requests struct {
	series
	count    *prometheus.CounterVec
	duration *prometheus.HistogramVec
}

func newRequests() *requests {
	r := &requests{
		count: prometheus.NewCounterVec(prometheus.CounterOpts{
			Namespace: namespace, Subsystem: "api", Name: "requests_total",
			Help: "HTTP API requests, by route and status code. Unknown routes count as unmatched.",
		}, []string{"route", "code"}),
		duration: prometheus.NewHistogramVec(prometheus.HistogramOpts{
			Namespace: namespace, Subsystem: "api", Name: "request_duration_seconds",
			Help:    "HTTP API latency, by route.",
			Buckets: []float64{.001, .005, .025, .1, .25, 1, 2.5, 10, 30, 60},
		}, []string{"route"}),
	}
	r.series = series{r.count, r.duration}
	return r
}

// requested counts a request that was answered.
func (r *requests) requested(route string, code int, took time.Duration) {
	r.count.WithLabelValues(route, strconv.Itoa(code)).Inc()
	r.duration.WithLabelValues(route).Observe(took.Seconds())
}
