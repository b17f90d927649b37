package testenv

import (
	"slices"
	"testing"
)

func TestPartsHaveEachSeedOnce(t *testing.T) {
	for _, parts := range [][]string{{""}, {"1/3", "2/3", "3/3"}} {
		var all []uint64
		for _, part := range parts {
			t.Setenv("PART", part)
			all = append(all, Seeds(t, 7)...)
		}
		if want := []uint64{0, 1, 2, 3, 4, 5, 6}; !slices.Equal(all, want) {
			t.Errorf("the parts %q have the seeds %v, want %v", parts, all, want)
		}
	}
}
