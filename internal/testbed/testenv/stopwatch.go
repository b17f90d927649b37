package testenv

import (
	"sync/atomic"
	"testing"
	"time"
)

// Stopwatch returns a function that tells the time since this call, without the time for which a busy machine has stalled the
// process. A test with real sockets can thus check a deadline closely.
func Stopwatch(t testing.TB) (elapsed func() time.Duration) {
	const tick = 50 * time.Millisecond
	var ticks atomic.Int64
	ticker := time.Tick(tick) // drops the ticks that a stalled receiver misses
	done := t.Context().Done()
	go func() {
		for {
			select {
			case <-ticker:
				ticks.Add(1)
			case <-done:
				return
			}
		}
	}()
	return func() time.Duration { return time.Duration(ticks.Load()) * tick }
}
