// Package monitor periodically checks the backend of every provider: see [provider.Checker].
//
// The results are for operators only: a backend that is down makes neither the fleet nor a proxy unready. The monitor logs changes,
// serves [Monitor.Results] to metrics and APIs, and reports to a [Sink].
//
// It warns when a target turns unready or gets another reason, whatever the message. Of two results for one target, the worse counts.
// The monitor itself gives the reasons NoVerdict, for a check without a target or without a reason; CheckPanicked; and Timeout, for a
// check that has not returned. It does not call such a check again until it has returned, and drops its late answer.
package monitor
