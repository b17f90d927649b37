// Package reconcile is the state machine that makes the instances of providers match the declared proxies.
//
// Most programs use it through package fleet, which schedules the passes and adds probes and leases. A program with a scheduler of its
// own calls [Reconciler.Reconcile] for a proxy whenever its record changes, and again at the time that the result names.
//
// One pass observes the record, the instance and the health, and takes at most one step. It writes the status before it creates or
// deletes an instance. All state that matters is in the store and at the providers, so a process may be killed at any point of a pass.
// A pass forgets an instance only when its absence is settled: no earlier Create can still take effect. See [provider.Delays].
//
// # Decisions
//
//   - An instance stays Provisioned when its provider fails or is not configured. Otherwise an outage of a cloud's API would take
//     healthy proxies out of service.
//   - The progress of a rollout is in the records: status.instance.retiring stays set until the successor is Ready, so a stalled
//     rollout stays stalled after a restart.
//   - Records contain no passwords, so after a rotation the old one exists only in memory. If the process restarts during that rollout,
//     the remaining proxies are Unhealthy until they are replaced.
package reconcile
