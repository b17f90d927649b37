// Package gc deletes instances that no record holds: those left by a crash, a lost state file, or a create that the backend executed
// very late.
//
// An instance of this fleet is an [Orphan] if its proxy has no record, and a [Stray] if the record holds another instance. A [Sweeper]
// first lists a provider's instances and then reads the records. Because the reconciler writes its intent before it creates, a listed
// instance that later records do not name has no owner, whatever the fleet does concurrently. Deletions name the incarnation, so they
// cannot hit a successor.
//
// That order does not protect against wrong records, such as an empty store or a backup restored with new UIDs. A minimum age and the
// deletion limit do: if a sweep would delete a large part of a provider's instances, it deletes none until an operator calls
// [Sweeper.Allow]. An instance of another owner is kept even then; see [Config.Ownership].
//
// Two providers with the same backend both list each instance, and neither deletes one that a record holds. A proxy that is declared
// again just as a sweep deletes its old instance may adopt that instance and lose it; it then gets a new one. An instance that a
// skipped cleanup has left is an orphan.
//
// A sweep ends after ten minutes, or after five if a client of the API has started it, and the next one does the rest. Each is a span
// gc.sweep, with the attributes gc.listed, gc.deleted, gc.failed, gc.held and gc.unreadable.
//
// An approval to exceed the deletion limit covers one run, because a standing one could delete instances that the operator never
// reviewed.
package gc
