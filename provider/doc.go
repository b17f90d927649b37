// Package provider is the contract between the fleet and the backends that run instances: a cloud, a hypervisor, a cluster, or this
// process.
//
// A [Provider] creates, finds and deletes instances under names that are known in advance, and marks each with its fleet and proxy.
// The fleet can therefore read everything about an instance back from the provider. The [Class] of an [Error] decides what the fleet
// does next; docs/providers/writing.md lists that for each method. Package providertest is the conformance suite.
package provider
