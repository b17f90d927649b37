// Package provider is the contract between the fleet and the backends that run instances: a cloud, a hypervisor, a cluster, or this
// process.
//
//	providers, err := provider.Open(
//		[]provider.Config{{Name: "cloud", Type: "gcp", Config: settings}}, // settings are JSON
//		map[string]provider.Constructor{"gcp": gcp.New},
//		provider.Environment{Fleet: "crawl"})
//	if err != nil {
//		return err
//	}
//	f, err := fleet.New(fleet.Config{Fleet: "crawl", Store: store, Providers: providers})
//
// A [Provider] creates, finds and deletes instances under names that are known in advance, and marks each with its fleet and proxy.
// The fleet can therefore read everything about an instance back from the provider. The [Class] of an [Error] decides what the fleet
// does next. Package providertest is the conformance suite, and docs/providers/writing.md is the guide.
//
// # What the fleet does with each result
//
// If Plan fails, nothing is created, and a running instance stays in service.
//
// Create is idempotent: it creates the instance or returns the existing one.
//
//   - An instance with the requested hash: the fleet polls Get until it is Running, then probes it.
//   - An instance with another hash: the fleet deletes that incarnation, waits until it is gone, and creates another.
//   - An instance without an incarnation: the fleet shows its message as progress, and calls Create again after 5 s.
//   - An error: the fleet assumes that an instance may exist or appear later, and keeps the ID until Get proves otherwise.
//   - An error with NotCreated: the fleet may discard the ID even if Get also fails. Set this only if the backend has explicitly rejected
//     the request.
//
// Get returns the state of an instance.
//
//   - Provisioning or Terminating: the fleet polls every 5 s.
//   - Running: the fleet records the host and port, probes them, and polls every minute.
//   - Stopped: the fleet deletes the incarnation and creates another.
//   - NotFound before Settle: the fleet keeps the ID, and may retry Create.
//   - NotFound after Settle: the fleet starts a new attempt, or removes the record of a deleted proxy.
//   - An error with CreateFailed: the fleet treats it as NotFound, and backs off according to its class.
//   - Any other error: the instance keeps its status and its leases.
//
// Delete starts a deletion. The fleet then polls Get until it returns NotFound. It retries errors indefinitely.
//
// List returns every instance with the ownership labels of the fleet, for garbage collection. Instances without Created are never
// collected.
//
// A panic counts as a transient error.
//
// # Clouds without unique names
//
// Some clouds create a duplicate when a request is retried, and their lists lag. If there is no other unique key, a provider follows
// these rules:
//
//   - Serialize creates by name. Concurrent calls for the same name return a transient error.
//   - List before each create, and return any instance with a matching fleet and UID.
//   - After a create, especially one whose response was lost, wait out the maximum lag of lists for that name. After a start, wait for
//     Call plus that lag, since an earlier process may have just sent a create. Meanwhile Create returns the ID in state Provisioning,
//     without an incarnation.
//   - If duplicates exist, Get returns the requested incarnation, or else the oldest. It returns [ErrNotFound] only if there are none.
//   - Delete by the cloud's own ID, the incarnation.
//   - List duplicates under distinct IDs: the planned ID, a slash and the incarnation. A lone instance keeps the planned ID.
//
// Settle must be at least Call plus the lag. A severely delayed create can still produce a duplicate, which garbage collection deletes
// once the record identifies the instance in use.
package provider
