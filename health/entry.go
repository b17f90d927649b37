package health

import (
	"math/rand/v2"
	"time"
)

// entry is a target that the engine knows. It is either in the schedule or being probed, so no target is probed twice at once.
type entry struct {
	target   packedTarget
	tally    tally
	last     sample // the newest result in tally
	history  history
	report   report
	refusals *refusals // of the last probe, or nil
	exit     *exit     // nil without an exit URL

	unreachable int64 // Snapshot.UnreachableSince in Unix nanoseconds, or 0

	due      time.Time // of the next probe
	probe    *probe    // the running one, or nil
	index    int       // in its queue of the schedule
	priority priority  // of that queue
	confirm  uint8     // successful probes that send an event even if nothing has changed
	hurried  bool      // Hurry was called since the last probe started
	stale    bool      // see Snapshot.Stale
	wanted   bool      // it is stale, and a request waits for its probe
	removed  bool      // Remove was called during the running probe
}

// abandon cancels the running probe, if there is one.
func (e *entry) abandon() {
	if e.probe != nil {
		e.probe.abandoned = true
		e.probe.cancel()
	}
}

// maxSeededFailure bounds the wait for the first probe of a target that an earlier process has found
// unhealthy. Operators restart after a repair.
const maxSeededFailure = 30 * time.Second

// reset starts the entry afresh with a target and its seed.
func (e *entry) reset(t packedTarget, now time.Time) {
	e.abandon()
	*e = entry{target: t, probe: e.probe, due: now, exit: newExit(t.check, t.seedExit)}
	if t.seed != Unknown {
		e.tally.verdict = t.seed
		e.report = report{verdict: t.seed, sample: newSample(Result{OK: t.seed == Healthy, Latency: t.seedLatency})}
		e.due = now.Add(rand.N(t.check.Interval))
	}
	if t.seed == Unhealthy && t.check.Interval > maxSeededFailure {
		e.due = now.Add(rand.N(maxSeededFailure))
	}
}

// dueBy brings the next probe forward to latest, unless it is due earlier.
func (e *entry) dueBy(latest time.Time) {
	if e.due.After(latest) {
		e.due = latest
	}
}

// planNext makes the next probe due one interval after the start of the last, less up to a tenth. Without this jitter, targets
// that were set together would always be probed together.
func (e *entry) planNext(started, now time.Time) {
	interval := e.target.check.Interval
	e.due = started.Add(interval - rand.N(interval/10+1))
	if e.hurried {
		e.dueBy(now)
	}
}

// count adds the result of a probe to the tally.
func (e *entry) count(r Result) {
	e.last = newSample(r)
	e.history.add(e.last)
	switch {
	case r.OK:
		e.tally.pass(e.target.check.SuccessThreshold)
	case e.refusals.excused():
		e.excuse()
	case e.confirmsAccountError(r):
		e.tally.fail(1, r.Party)
	default:
		e.tally.fail(e.target.check.FailureThreshold, r.Party)
	}
}

// excuse takes back the failures that the refusals of the last interval caused.
func (e *entry) excuse() {
	e.refusals.before.excuse(e.target.check.SuccessThreshold)
	e.tally = e.refusals.before
}
