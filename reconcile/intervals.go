package reconcile

import (
	"cmp"
	"errors"
	"fmt"
	"time"

	"github.com/proxyfleet/fleet/proxy"
)

// Intervals are the waits of the reconciler. Zero means the default.
type Intervals struct {
	// ProvisioningPoll is the time between two passes over an instance that is being created. Defaults to 5s.
	ProvisioningPoll time.Duration
	// DeletionPoll is the time between two passes over an instance that is being deleted. Defaults to 5s.
	DeletionPoll time.Duration
	// DriftPoll is the time between two passes over an instance that runs. Defaults to 1m.
	DriftPoll time.Duration
	// Requeue is the time until the next pass when that need not wait for anything. Defaults to 1s.
	Requeue time.Duration
	// Call bounds each call of a provider. Defaults to 2m.
	Call time.Duration
	// FirstRetry is the time from one attempt to the next; it doubles with each attempt up to LastRetry. Default to 5s and
	// 5m.
	FirstRetry, LastRetry time.Duration
	// QuotaRetry is the time from an attempt that exceeded a quota to the next. Defaults to 5m.
	QuotaRetry time.Duration
	// PermanentRetry is the time from an attempt that failed permanently to the next, jittered by a tenth. Defaults to 1h.
	PermanentRetry time.Duration
	// Stable is how long after its attempt an instance must still run to end a series of attempts. Package service also
	// replaces the members of pools that are unreachable for that long. Defaults to 10m.
	Stable time.Duration
	// Drain is how long a proxy that is to be replaced waits for its open leases. Defaults to 5m.
	Drain time.Duration
}

// WithDefaults returns the intervals with the defaults of those that are zero.
func (i Intervals) WithDefaults() Intervals {
	return Intervals{
		ProvisioningPoll: cmp.Or(i.ProvisioningPoll, 5*time.Second),
		DeletionPoll:     cmp.Or(i.DeletionPoll, 5*time.Second),
		DriftPoll:        cmp.Or(i.DriftPoll, time.Minute),
		Requeue:          cmp.Or(i.Requeue, time.Second),
		Call:             cmp.Or(i.Call, 2*time.Minute),
		FirstRetry:       cmp.Or(i.FirstRetry, 5*time.Second),
		LastRetry:        cmp.Or(i.LastRetry, 5*time.Minute),
		QuotaRetry:       cmp.Or(i.QuotaRetry, 5*time.Minute),
		PermanentRetry:   cmp.Or(i.PermanentRetry, time.Hour),
		Stable:           cmp.Or(i.Stable, 10*time.Minute),
		Drain:            cmp.Or(i.Drain, 5*time.Minute),
	}
}

// Validate returns all problems at once, each as a [proxy.FieldError].
func (i Intervals) Validate() error {
	fields := []struct {
		name  string
		value time.Duration
	}{
		{"ProvisioningPoll", i.ProvisioningPoll}, {"DeletionPoll", i.DeletionPoll}, {"DriftPoll", i.DriftPoll},
		{"Requeue", i.Requeue}, {"Call", i.Call}, {"FirstRetry", i.FirstRetry}, {"LastRetry", i.LastRetry},
		{"QuotaRetry", i.QuotaRetry}, {"PermanentRetry", i.PermanentRetry}, {"Stable", i.Stable}, {"Drain", i.Drain},
	}
	var problems []error
	for _, f := range fields {
		if f.value < 0 {
			problems = append(problems, &proxy.FieldError{Field: "Intervals." + f.name, Problem: fmt.Sprintf("must be positive, not %v", f.value)})
		}
	}
	if d := i.WithDefaults(); d.FirstRetry > d.LastRetry {
		problems = append(problems, &proxy.FieldError{Field: "Intervals.FirstRetry",
			Problem: fmt.Sprintf("must not be longer than LastRetry, %v, but is %v", d.LastRetry, d.FirstRetry)})
	}
	return errors.Join(problems...)
}
