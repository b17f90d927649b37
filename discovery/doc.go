// Package discovery serves the HTTP API of a fleet: crawlers in any language find proxies, lease them, renew, release and
// report, and an operator sees why a proxy is not Ready.
//
// [New] makes an [http.Handler] from a [proxy.Store] and a [lease.Store]. Optional fields of [Config] add explanations,
// garbage collection and more. Answers are JSON, except the pages, /healthz, /readyz and /v1/backup. An error has a stable
// code in "error" and a sentence in "message". Only a granted or renewed lease holds credentials.
//
// The caller provides the listener and TLS, and should set ReadHeaderTimeout, ReadTimeout and WriteTimeout on its
// [http.Server]. Waits, sweeps and backups extend their write deadlines; an explanation takes at most 15 seconds.
//
// Replicas that do not lead serve the proxies themselves and forward other requests; see [Config.Leader].
//
// # How a lease request is answered
//
//  1. [New], in handler.go, lists the layers that every request passes: span, log, size limits, token, load limit. They take
//     the role and the other facts of the route from the table in routes.go.
//  2. onLeader, in forward.go, sends the request to the leader if this replica does not lead.
//  3. acquire, in leases.go, checks the body and calls the [lease.Store]. Package lease describes how that chooses a proxy.
//  4. acquire writes the grant, or fail, in answer.go, turns the error into a status and a code.
//
// Package client is the Go client.
package discovery
