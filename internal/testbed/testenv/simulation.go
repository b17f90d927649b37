package testenv

import (
	"runtime/debug"
	"slices"
	"testing"
)

// Simulation marks a test that computes for seconds and judges results, not the sharing of memory. It skips the test under the race
// detector, which makes it ten times slower, and under -short. hack/test.sh runs each package whose test files name this function once
// more, without the detector. Concurrent code needs other tests beside its simulations.
func Simulation(t testing.TB) {
	t.Helper()
	Long(t)
	if info, ok := debug.ReadBuildInfo(); ok && slices.Contains(info.Settings, debug.BuildSetting{Key: "-race", Value: "true"}) {
		t.Skip("-race: a simulation runs without the race detector")
	}
}
