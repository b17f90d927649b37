package discovery

import "time"

// Recorder records requests for metrics. The lease store has its own recorder for grants and refusals.
type Recorder interface {
	// Requested is called after each answer, concurrently. The route is a pattern such as "GET /v1/proxies", or "unmatched", so
	// the number of values is bounded.
	Requested(route string, code int, took time.Duration)
}

// ignore is the default Recorder.
type ignore struct{}

func (ignore) Requested(string, int, time.Duration) {}
