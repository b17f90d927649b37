package testenv

import (
	"fmt"
	"os"
	"testing"
)

// Seeds returns the numbers from 0 to n-1. With PART=I/N in the environment it returns only the I-th of N equal parts, so that a
// long random walk can be divided among several runs.
func Seeds(t testing.TB, n int) []uint64 {
	t.Helper()
	part, parts := 1, 1
	if text := os.Getenv("PART"); text != "" {
		if _, err := fmt.Sscanf(text, "%d/%d", &part, &parts); err != nil || part < 1 || part > parts {
			t.Fatalf("PART is %q, want I/N with I from 1 to N", text)
		}
	}
	var seeds []uint64
	for seed := n * (part - 1) / parts; seed < n*part/parts; seed++ {
		seeds = append(seeds, uint64(seed))
	}
	return seeds
}
