package fleet

import "context"

// Elector makes one of several processes the leader, which runs the fleet. The others stand by.
//
// A term is the time for which a process leads. Terms of different processes may overlap briefly, so leadership is not a lock:
// names of instances, incarnations and versions of records prevent duplicate effects. All methods may be called concurrently.
type Elector interface {
	// Run takes part in the election until ctx ends, and then returns nil. It is called once.
	//
	// It calls lead for each term of this process, with a context that ends with the term; lead must then stop its work and
	// return. Run waits for that before it rejoins the election or gives up leadership, so a process has one term at a time
	// and a clean handover has no overlap. If lead returns an error, Run returns it. If it returns nil early, the term ends.
	Run(ctx context.Context, lead func(context.Context) error) error
	// Leader returns the address of the leader, and whether that is this process. The address is empty while no leader is
	// known. It may be stale; the process at that address then answers that it does not lead.
	Leader() (address string, self bool)
}
