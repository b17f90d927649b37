package mocknet_test

import (
	"testing"
	"time"

	"github.com/proxyfleet/fleet/internal/testbed/mocknet"
)

func TestLimits(t *testing.T) {
	seconds := []time.Duration{3, 3, 3, 4, 5, 7, 7, 7, 9}
	for counting, want := range map[mocknet.Counting]string{
		mocknet.Bucket:    "++--++--+",
		mocknet.Window:    "++---++--",
		mocknet.Aligned:   "++-++---+",
		mocknet.Sliding:   "++---++--",
		mocknet.Estimated: "++-------",
	} {
		var counts mocknet.Counts[string]
		limit, got := mocknet.Every(2*time.Second, 2, counting), ""
		for _, second := range seconds {
			now := time.Unix(0, 0).Add(second * time.Second)
			counts.Take(limit, "another key", now)
			got += map[bool]string{true: "+", false: "-"}[counts.Take(limit, "key", now).Allowed]
		}
		if got != want {
			t.Errorf("%s: two requests in 4 s allow %s at the seconds %d, want %s", counting, got, seconds, want)
		}
	}
}
