package reconcile

import (
	"fmt"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
)

func TestIntervals(t *testing.T) {
	want := Intervals{ProvisioningPoll: 5 * time.Second, DeletionPoll: 5 * time.Second, DriftPoll: time.Minute, Requeue: time.Second,
		Call: 2 * time.Minute, FirstRetry: 5 * time.Second, LastRetry: 5 * time.Minute, QuotaRetry: 5 * time.Minute,
		PermanentRetry: time.Hour, Stable: 10 * time.Minute, Drain: 5 * time.Minute}
	if diff := cmp.Diff(want, Intervals{}.WithDefaults()); diff != "" {
		t.Errorf("defaults (-want +got):\n%s", diff)
	}
	own := Intervals{ProvisioningPoll: 1, DeletionPoll: 2, DriftPoll: 3, Requeue: 4, Call: 5, FirstRetry: 6, LastRetry: 7,
		QuotaRetry: 8, PermanentRetry: 9, Stable: 10, Drain: 11}
	if diff := cmp.Diff(own, own.WithDefaults()); diff != "" {
		t.Errorf("what was given (-want +got):\n%s", diff)
	}
	if err := own.Validate(); err != nil {
		t.Error(err)
	}
}

func ExampleIntervals() {
	i := Intervals{DriftPoll: 10 * time.Minute}.WithDefaults()
	fmt.Println(i.DriftPoll, i.ProvisioningPoll, i.Drain)
	// Output: 10m0s 5s 5m0s
}
