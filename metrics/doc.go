// Package metrics exports the metrics of a fleet to Prometheus.
//
// [Metrics] counts events. It is the Recorder of leases, probes, providers, sweeps, the
// API and the fleet itself. A state, such as how many proxies are Ready, is read from its owner at
// each scrape, through [Sources]: a gauge that is counted up and down drifts.
//
// The labels are bounded. The series of a proxy (namespace/name) are removed with it. The target of a lease is not a label,
// because crawlers choose any number of them. The page docs/reference/metrics.md describes every series.
//
// The program serves metrics on a listener of their own, without authentication or TLS: they contain no secrets, and scrapers should
// not hold API tokens.
package metrics
