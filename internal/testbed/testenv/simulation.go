package testenv

import (
	"runtime/debug"
	"slices"
	"testing"
)

// Simulation marks a test that computes much and judges results, not the sharing of memory. It skips the test under the race
// detector, which makes it ten times slower, and under -short. "make test-simulations" and "make test-race" run it without the detector.
// Concurrent code needs other tests beside its simulations.
//
// The test function must call it itself, because hack/test.sh finds the names of these tests in the source.
func Simulation(t testing.TB) {
	t.Helper()
	skipUnderRace(t, "make test-race")
}

// LongSimulation is like [Simulation], but the test runs in "make test-backends". A shorter test of the same kind belongs beside it.
func LongSimulation(t testing.TB) {
	t.Helper()
	skipUnderRace(t, "make test-backends")
}

func skipUnderRace(t testing.TB, target string) {
	t.Helper()
	Long(t)
	if info, ok := debug.ReadBuildInfo(); ok && slices.Contains(info.Settings, debug.BuildSetting{Key: "-race", Value: "true"}) {
		t.Skipf("a simulation that %q runs, without the race detector", target)
	}
}
