package lease

import "time"

// Recorder receives the events of a [Memory], for metrics. Its methods are called one at a time with the store locked: they
// must return at once and must not call the store.
type Recorder interface {
	// LeaseGranted is called for each new lease.
	LeaseGranted()
	// LeaseRefused is called for each request that found no proxy. The reason is the most frequent obstacle among the matching
	// proxies: unhealthy, at_capacity or in_cooldown, and no_proxy if none matches, or if those that are free are too few.
	LeaseRefused(reason string)
	// LeaseWaited is called when a request stops waiting, whatever the result. Unlike the other methods it is called concurrently,
	// without the lock.
	LeaseWaited(took time.Duration)
	// LeaseEnded is called for each lease that ends, with "released" or "expired". The store notices an expiry at its next call.
	LeaseEnded(how string)
}

type nopRecorder struct{}

func (nopRecorder) LeaseGranted()             {}
func (nopRecorder) LeaseRefused(string)       {}
func (nopRecorder) LeaseEnded(string)         {}
func (nopRecorder) LeaseWaited(time.Duration) {}
