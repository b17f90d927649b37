package provider

import "context"

// Watcher is a [Provider] whose backend announces changes of instances. The fleet polls as well, so a lost change only costs time.
type Watcher interface {
	// Watch calls changed for each instance of this fleet whose state or address changes, until ctx ends. An instance that has
	// disappeared is reported as [Terminating]. Calls are made one at a time and in order, and none after Watch has returned.
	//
	// The fleet stops leasing a [Stopped] or [Terminating] incarnation at once. It then makes a pass. If Get finds no instance,
	// the fleet repeats Create for the same ID without waiting for [Delays.Settle].
	//
	// Watch retries after failures of the backend, and logs them. It is called once, concurrently with all other methods.
	Watch(ctx context.Context, changed func(Instance))
}
