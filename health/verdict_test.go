package health_test

import (
	"strings"
	"testing"
	"testing/synctest"

	"github.com/proxyfleet/fleet/health"
)

func TestUnstableProxy(t *testing.T) {
	for name, c := range map[string]struct{ results, verdicts string }{
		"every second probe fails": {
			".d.d.d.d.d.d.d.d.d.d.d.d",
			"HHHHHHHHHHHHHHHUUUUUUUUU",
		},
		"7 of 20 are tolerated": {
			"..d..d..d..d..d..d..d..d..d..d",
			"HHHHHHHHHHHHHHHHHHHHHHHHHHHHHH",
		},
		"9 of 10 end it, and one failure does not bring it back": {
			".dd.dd.dd.dd....d.....d.",
			"HHHHHHHHHHHUUUUUUUUUUHHH",
		},
		"one long outage ends with the success threshold": {
			".dddddddddddddddd.d.",
			"HHHUUUUUUUUUUUUUUHHH",
		},
		"repeated outages do not": {
			".ddd.ddd.ddd..",
			"HHHUHHHUHHUUUU",
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) { checkVerdicts(t, 3, c.results, c.verdicts) })
		})
	}
}

// Only FailureThreshold decides about an unbroken series of failures, even if it is above 8.
func TestHighFailureThreshold(t *testing.T) {
	for _, c := range []struct{ results, verdicts string }{
		{".dddddddddddd.", "HHHHHHHHHHHHUH"},
		{".dddd.dddd.", "HHHHHHHHHUU"},
	} {
		synctest.Test(t, func(t *testing.T) { checkVerdicts(t, 12, c.results, c.verdicts) })
	}
}

func checkVerdicts(t *testing.T, failureThreshold int, results, want string) {
	t.Helper()
	s := script(t, 1, func(t *health.Target) { t.FailureThreshold = failureThreshold })
	var got strings.Builder
	for _, letter := range results {
		got.WriteString(s.probe(string(letter)))
	}
	if got.String() != want {
		t.Errorf("\nresults %s\ngive    %s\nwant    %s", results, &got, want)
	}
}
