// Package provider is the contract between the fleet and the backends that run instances: a cloud, a hypervisor, a cluster, or this
// process.
//
// A [Provider] creates, finds and deletes instances under names that are known in advance, and marks each with its fleet and proxy.
// The fleet can therefore read everything about an instance back from the provider. The [Class] of an [Error] decides what the fleet
// does next; docs/providers/writing.md lists that for each method. Package providertest is the conformance suite.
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
