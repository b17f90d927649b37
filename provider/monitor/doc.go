// Package monitor periodically checks the backend of every provider: see [provider.Checker].
//
// The results are for operators only: a backend that is down makes neither the fleet nor a proxy unready. The monitor logs changes,
// serves [Monitor.Results] to metrics and APIs, and reports to a [Sink].
package monitor
