// Package reconcile is the state machine that makes the instances of providers match the declared proxies.
//
// A pass over one proxy has three stages:
//
//	observe  gathers the facts: record, inputs, instance, health, leases, time    observe.go, facts.go
//	decide   is a pure function from the facts to one step and the next status    decide*.go
//	act      writes the status, and only then creates or deletes an instance      act.go
//
// To learn what happens to a proxy, start at decide.go and follow the calls downward. To add a reason to a condition, see reason.go.
//
// For example, when the VM of a Ready proxy vanishes:
//
//  1. Within [Intervals.DriftPoll] a pass gets NotFound from the provider. decideManaged calls decideAbsent, and the step is
//     forget: the proxy becomes Pending with the reason InstanceGone, and is no longer leased. Failed probes may have
//     stopped its leases earlier.
//  2. The next pass finds no ID in the status. decideCreate records the intent, and the step is create: Provisioning.
//  3. Later passes find the instance, and decidePresent keeps it: Probing once it runs, Ready once probes succeed.
//
// A pass forgets an ID only when the absence is settled: no earlier Create can still take effect. See [provider.Delays].
//
// All state that matters is in the store and at the providers, so a process may be killed at any point of a pass. Package fleet
// schedules the passes and adds probes and leases; a [Reconciler] also works alone.
package reconcile
