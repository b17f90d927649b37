package pod

import (
	"maps"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/proxyfleet/fleet/provider"
)

// An evicted pod does not lower the budget until its successor is overdue, a successor does not raise it, and a pod that stays
// unready does not count.
func TestExpectedPods(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const grace = time.Minute
		v := newInventory()
		expect := func(when string, want ...string) {
			t.Helper()
			if got := slices.Sorted(maps.Keys(v.expected(grace))); !slices.Equal(got, want) {
				t.Errorf("%s: %v are expected, want %v", when, got, want)
			}
		}
		pending := func(name string) entry { return entry{name: name, instance: provider.Instance{Created: time.Now()}} }
		replaced, lost := entry{name: "replaced", ready: true}, entry{name: "lost", ready: true}
		v.replace([]entry{replaced, lost, {name: "crashed", ready: true}, {name: "old"}, pending("young")})
		v.remove(replaced)
		v.remove(lost)
		v.put(replaced)
		v.put(pending("crashed"))
		v.put(pending("new"))
		time.Sleep(grace / 2)
		expect("after the evictions", "crashed", "lost", "replaced", "young")
		v.put(pending("lost"))
		v.remove(pending("new"))
		time.Sleep(grace / 2)
		expect("after the grace period", "replaced")
	})
}
