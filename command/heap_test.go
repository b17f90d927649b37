package command

import "testing"

func TestGCPercent(t *testing.T) {
	for live, want := range map[uint64]int{0: 700, smallHeap / 4: 300, smallHeap: 100, largeHeap / 2: 100, largeHeap * 2 / 3: 50, 1 << 40: leastGCPercent} {
		if got := gcPercent(live); got != want {
			t.Errorf("gcPercent(%d) = %d, want %d", live, got, want)
		}
	}
}
