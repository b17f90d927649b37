// Package gcp is the provider for virtual machines of Google Compute Engine.
//
// It starts inserts and deletes without waiting for them. An accepted insert can fail later for capacity, quota or addresses, and only
// its operation has the cause. The provider remembers that operation, reads it once per poll, and finds it again after a restart.
//
// Get answers for running machines from a list that is at most 30 seconds old, so the request rate hardly depends on the fleet's size.
// A machine's absence is always confirmed by a direct request.
//
// The provider is a [provider.Runner]: once an hour it deletes boot disks that machines left behind.
//
// Package gcptest imitates the API for tests. docs/providers/gcp.md covers set-up, reasons and cost.
//
// Since API version 2026-09-01, an aggregated list succeeds even if a zone is unreachable. The provider checks every page for warnings,
// so that such a zone never looks empty.
//
// # Instances
//
// An ID is projects/PROJECT/zones/ZONE/instances/NAME, and the incarnation is the machine's numeric ID. A full zone does not lead to
// another one, because names are unique only within a zone. Messages about metadata are withheld, because they may quote it.
//
// # Other emulators
//
// Set Endpoint, WithoutAuthentication and a Settle of a few seconds. The emulator needs instances.insert, get, delete (also by numeric
// ID) and aggregatedList with a filter on a label, and zoneOperations.get and list. A 404 must name the machine, as in "The resource
// 'projects/P/zones/Z/instances/N' was not found". Without disks.aggregatedList and disks.delete there is one warning.
//
// # Changing projects
//
// A new Project affects only new machines. Existing ones are still managed, so the role must stay in the old project until they are
// gone. They are polled individually and excluded from garbage collection; for more than a few, a second provider is better.
package gcp
