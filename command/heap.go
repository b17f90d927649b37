package command

import (
	"context"
	"os"
	"runtime/debug"
	"runtime/metrics"
	"time"
)

// By default Go lets the heap grow to twice its live data. A large fleet makes little garbage, so collecting earlier is cheap. A
// busy gateway of a small fleet would collect many times a second.
const (
	smallHeap      = 32 << 20  // bytes to which the heap may always grow
	minHeap        = 4 << 20   // the same in Go, which scales it by GOGC
	largeHeap      = 264 << 20 // bytes beyond which the heap grows only by leastGCPercent
	leastGCPercent = 15
)

// limitHeapGrowth adjusts Go's garbage collector to the live data until ctx ends, unless the environment configures it.
func limitHeapGrowth(ctx context.Context) {
	if os.Getenv("GOGC") != "" || os.Getenv("GOMEMLIMIT") != "" {
		return
	}
	tick := time.NewTicker(100 * time.Millisecond)
	defer tick.Stop()
	live := []metrics.Sample{{Name: "/gc/heap/live:bytes"}}
	for current := 100; ; {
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

// gcPercent returns the value of GOGC for a heap with that many live bytes.
func gcPercent(live uint64) int {
	toLarge := 100*largeHeap/max(float64(live), largeHeap/2) - 100
	toSmall := 100*smallHeap/max(float64(live), minHeap) - 100
	return max(int(toSmall), int(toLarge), leastGCPercent)
}
