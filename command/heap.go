package command

import (
	"context"
	"os"
	"runtime/debug"
	"runtime/metrics"
	"time"
)

// Go lets the heap grow to twice its live data. Those of a large fleet hardly change, so less room costs little CPU time.
const (
	heapRoom       = 48 << 20 // bytes by which the heap may grow between two collections
	leastGCPercent = 20       // of the live data, where that is more
)

// limitHeapGrowth adjusts Go's garbage collector to the live data until ctx ends, unless the environment configures it.
func limitHeapGrowth(ctx context.Context) {
	if os.Getenv("GOGC") != "" || os.Getenv("GOMEMLIMIT") != "" {
		return
	}
	tick := time.NewTicker(250 * time.Millisecond)
	defer tick.Stop()
	live := []metrics.Sample{{Name: "/gc/heap/live:bytes"}}
	for current := gcPercent(0); ; {
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		}
		metrics.Read(live)
		if percent := gcPercent(live[0].Value.Uint64()); percent != current {
			debug.SetGCPercent(percent)
			current = percent
		}
	}
}

// gcPercent returns the value of GOGC for a heap with that many live bytes. It is Go's default up to heapRoom.
func gcPercent(live uint64) int {
	return max(int(100*heapRoom/max(float64(live), heapRoom)), leastGCPercent)
}
