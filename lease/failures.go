package lease

import (
	"time"

	"github.com/proxyfleet/fleet/lease/internal/timeline"
)

const (
	suspendAfter  = 3  // failures in a row
	forgetAfter   = 10 // releases in a row without a failure
	minSuspension = 30 * time.Second
	maxSuspension = 10 * time.Minute
)

// failures is a series of leases on one proxy that have reported [Failed]. A proxy that fails fast has the fewest open leases,
// so without a penalty it would get most requests.
//
// The series outlasts its penalty by maxSuspension, so that one more failure suspends a proxy that passes probes but serves no
// requests.
type failures struct {
	proxy      *member
	count      int
	released   int // leases without a failure since the last one
	last       time.Time
	suspension time.Duration // length of the latest one
	penalty    bool          // the proxy is offered last or, from suspendAfter failures on, not at all
	until      time.Time     // end of the penalty or, after that, of the series
	timeline.Position
}

func (f *failures) Due() time.Time { return f.until }

func (p *member) demoted() bool   { return p.failures != nil && p.failures.penalty }
func (p *member) suspended() bool { return p.demoted() && p.failures.count >= suspendAfter }

// fire ends the penalty, or the series.
func (f *failures) fire(m *Memory, now time.Time) {
	if !f.penalty {
		m.forgetFailures(f.proxy)
		return
	}
	m.endPenalty(f, f.until)
	m.rerank(f.proxy, now)
	m.waiting.freed(f.proxy)
}

// fail records that a lease has reported a failure of its proxy.
func (m *Memory) fail(p *member, by *slot, now time.Time) {
	if by.failed {
		return // a repeated report
	}
	by.failed = true
	if p.failures == nil {
		p.failures = &failures{proxy: p}
	}
	f := p.failures
	f.last, f.released = now, 0
	if p.suspended() {
		return // the lease is older than the suspension
	}
	if f.count++; f.count >= suspendAfter {
		f.suspension = min(max(2*f.suspension, minSuspension), maxSuspension)
	}
	f.penalty, f.until = true, now.Add(max(f.suspension, minSuspension))
	m.timers.Put(f)
	m.rerank(p, now)
}

// worked ends the series of failures, because a target has answered through the proxy. It does not end a suspension: the
// answer may be older.
func (m *Memory) worked(p *member, now time.Time) {
	if p.failures != nil && !p.suspended() {
		m.forgetFailures(p)
		m.rerank(p, now)
	}
}

// countRelease ends a series of failures for clients that report no successes. One release proves nothing, because its report
// may still come.
func (m *Memory) countRelease(h *held, now time.Time) {
	if f := h.proxy.failures; f != nil && !h.failed {
		if f.released++; f.released >= forgetAfter {
			m.worked(h.proxy, now)
		}
	}
}

// recovered reports whether an update of the proxy ends its penalty.
func (p *member) recovered(c *Candidate) bool {
	return p.demoted() && c.Healthy && (!p.candidate.Healthy || c.Probed.After(p.failures.last))
}

func (m *Memory) endPenalty(f *failures, at time.Time) {
	f.penalty, f.until = false, at.Add(maxSuspension)
	m.timers.Put(f)
}

func (m *Memory) forgetFailures(p *member) {
	if p.failures != nil {
		m.timers.Drop(p.failures)
		p.failures = nil
	}
}
