package lease

import (
	"math"

	"github.com/proxyfleet/fleet/internal/custom/panics"
)

// guardedPolicy is a policy whose panic ranks a proxy last. The store asks for ranks in the middle of its updates, which it could not undo.
type guardedPolicy struct {
	policy Policy
	guard  *panics.Guard
}

func (p guardedPolicy) Rank(s Standing) (rank Rank) {
	defer p.guard.Recover(panics.Policy, "Rank", nil)
	rank = Rank{A: math.MaxInt64, B: s.Used} //nolint:wastedassign // the result after a panic
	return p.policy.Rank(s)
}

// guardedChooser is a Chooser whose panic chooses the first option. It serves the requests that wait, on the goroutines of others.
type guardedChooser struct {
	Chooser
	guard *panics.Guard
}

func (c guardedChooser) Choose(target string, options []Option) int {
	defer c.guard.Recover(panics.Policy, "Choose", nil)
	return c.Chooser.Choose(target, options)
}
