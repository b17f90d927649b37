package monitor

import (
	"maps"
	"time"

	"github.com/proxyfleet/fleet/provider"
)

// Result is the latest check of one provider.
type Result struct {
	Provider string
	// CanCheck reports whether the provider is a [provider.Checker].
	CanCheck bool
	// Targets are sorted by name. There are none until a check has ended.
	Targets []Target
	// Checked is when the last check ended. It is zero before the first one, and where there are no checks.
	Checked time.Time
}

// Ready returns the number of ready targets.
func (r Result) Ready() int {
	n := 0
	for _, t := range r.Targets {
		if t.Ready {
			n++
		}
	}
	return n
}

// Target is the last verdict on one target.
type Target struct {
	provider.TargetStatus
	// Since is when the target began to be ready, or to be not ready for this reason.
	Since time.Time
	// Checked is when the verdict was reached.
	Checked time.Time
	// Took is the duration of the check, or the time so far of one that hangs.
	Took time.Duration
}

// clone returns a copy that shares nothing with r.
func (r Result) clone() Result {
	targets := make([]Target, len(r.Targets))
	for i, t := range r.Targets {
		t.Details = maps.Clone(t.Details)
		targets[i] = t
	}
	r.Targets = targets
	return r
}
