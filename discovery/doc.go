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
// Package client is the Go client.
//
// A sweep on demand is synchronous, because a 202 would force the server to store results and scripts to poll. The status page is
// rendered by the server, so that it works without JavaScript and no script holds the token.
package discovery
