package providertest

import (
	"testing"
	"time"

	"github.com/proxyfleet/fleet/provider"
)

// Harness gives the suite access to a backend that was created for one case. Register its cleanup with t.Cleanup.
type Harness struct {
	// Open opens the provider on this backend for a fleet ID. The suite calls it again to simulate a restart or another fleet, after it
	// has ended the Run of the previous provider. Required.
	Open func(t testing.TB, fleet string) provider.Provider

	// Request returns a valid request with the placement, port, cloud-init and credentials that the provider supports. The suite calls it
	// per instance and sets name, marks and token. Secrets must be unique and at least 12 characters long, because the suite searches all
	// results for them. Required.
	Request func() provider.Request

	// Outlives reports whether instances survive reopening the provider. If false, they must be gone.
	Outlives bool

	// Settle is how long the suite waits for an instance to appear, run or disappear. Defaults to 10 seconds.
	Settle time.Duration

	// Refused maps field names to edits that Plan must refuse with an error that contains the name. Defaults to none.
	Refused map[string]func(*provider.Request)

	// Plant creates a foreign instance with the name and marks of r; zero marks mean none. Defaults to creating it through the provider of
	// another fleet, which requires Outlives and cannot omit marks.
	Plant func(t testing.TB, r provider.Request)

	// Inject injects a fault and reports whether the backend supports it. Defaults to supporting none.
	Inject func(f Fault) bool

	// Count returns the current number of instances, with any marks and state, directly from the backend and without lag. The suite checks
	// it after each case, which finds duplicates that no list shows. Defaults to no such check.
	Count func(t testing.TB) int
}

// Fault is a failure of a backend.
type Fault string

// The faults. The fault of a call affects only the next call of that kind that changes or reads an instance. The others persist.
const (
	// CreateFails: the call has no effect and gets a server error.
	CreateFails Fault = "create fails"
	// CreateUnanswered: it takes effect, and the answer is lost.
	CreateUnanswered Fault = "create unanswered"
	// GetFails: the call gets a server error.
	GetFails Fault = "get fails"
	// DeleteFails: the call has no effect and gets a server error.
	DeleteFails Fault = "delete fails"
	// DeleteUnanswered: it takes effect, and the answer is lost.
	DeleteUnanswered Fault = "delete unanswered"
	// ListFails: one part of the list, such as a page or a host, gets a server error. Without parts, the whole list does.
	ListFails Fault = "list fails"
	// CheckFails: from now on a part of the backend, or the whole, cannot be used, which a check can see.
	CheckFails Fault = "check fails"
	// Hangs: from now on all calls are accepted, have no effect and are never answered.
	Hangs Fault = "hangs"
	// Lags: from now on reads return stale results, by less than half of Settle.
	Lags Fault = "lags"
	// GetRefused: from now on the provider has no right to read instances, and still has the right to delete them.
	GetRefused Fault = "get refused"
	// UnknownStatus: from now on the backend reports a status that the provider does not know, for each instance that runs.
	UnknownStatus Fault = "unknown status"
	// OtherAccount: from now on Open returns providers of another, empty account. See [provider.Accounter].
	OtherAccount Fault = "other account"
)

func (h Harness) withDefaults() Harness {
	if h.Settle == 0 {
		h.Settle = 10 * time.Second
	}
	if h.Inject == nil {
		h.Inject = func(Fault) bool { return false }
	}
	return h
}
