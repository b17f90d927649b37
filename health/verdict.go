package health

import "math/bits"

// Verdict is the engine's conclusion from the probes of a target.
type Verdict string

// The verdicts.
const (
	// Unknown means that no threshold has been reached yet. Such a proxy must not be leased.
	Unknown Verdict = ""
	// Healthy follows SuccessThreshold successes in a row. An unstable proxy also needs 9 successes in its last 10 probes.
	Healthy Verdict = "healthy"
	// Unhealthy follows FailureThreshold failures in a row. It also follows 8 failures in the last 20 probes with successes
	// between them; the proxy is then unstable.
	Unhealthy Verdict = "unhealthy"
)

// The limits at which a proxy becomes unstable, and stable again.
const (
	unstableFailures, unstableWindow = 8, 20
	stableFailures, stableWindow     = 1, 10
)

// window has one bit per probe, set for a failure. The lowest bit is the newest probe.
type window uint32

func (w window) last(n int) window { return w & (1<<n - 1) }
func (w window) failures() int     { return bits.OnesCount32(uint32(w)) }

// tally turns the results of one incarnation into a verdict.
type tally struct {
	verdict        Verdict
	passed, failed int // results in a row; one of them is zero
	window         window
	unstable       bool
	refused        bool // the last failure was an unexpected status
	recalled       bool // only an earlier run has found it healthy, which one failure refutes
}

// pass counts a success.
func (t *tally) pass(threshold int) {
	t.passed, t.failed = t.passed+1, 0
	t.recalled = false
	t.window <<= 1
	if recent := t.window.last(stableWindow); t.unstable && recent.failures() <= stableFailures {
		// Older failures are dropped, or a single new one would make the proxy unstable again.
		t.unstable, t.window = false, recent
	}
	if !t.unstable && t.passed >= threshold {
		t.verdict = Healthy
	}
}

// fail counts a failure.
func (t *tally) fail(threshold int, party Party) {
	t.passed, t.failed, t.refused = 0, t.failed+1, party == PartyStatus
	if t.verdict == Unhealthy && !t.unstable {
		return // one long outage, such as a boot, must not delay the recovery
	}
	t.window = t.window<<1 | 1
	if n := t.window.last(unstableWindow).failures(); n >= unstableFailures && n > t.failed {
		t.verdict, t.unstable = Unhealthy, true
	}
	if t.failed >= threshold || t.recalled {
		t.verdict = Unhealthy
	}
}

// excuse counts a refusal by a suspect URL. The answer came over verified TLS, which proves that the proxy works. Skipping it
// would let rare failures add up until no proxy is left. A proxy that the URL refused before the others stays unhealthy.
func (t *tally) excuse(threshold int) {
	switch {
	case t.verdict != Unhealthy:
		t.pass(1)
	case !t.refused:
		t.pass(threshold)
	}
}
