package pod

import (
	"testing"
	"testing/synctest"
	"time"
)

// An evicted pod does not lower the budget until its successor is overdue, and a successor does not raise it.
func TestExpectedPods(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const grace = time.Minute
		v, replaced, lost := newInventory(), entry{name: "replaced"}, entry{name: "lost"}
		v.replace([]entry{replaced, lost})
		v.remove(replaced)
		v.remove(lost)
		v.put(replaced)
		if got := v.expected(grace); got != 2 {
			t.Errorf("%d pods are expected after the evictions, want 2", got)
		}
		time.Sleep(grace)
		if got := v.expected(grace); got != 1 {
			t.Errorf("%d pods are expected after the grace period, want 1", got)
		}
	})
}
