package lease

import (
	"cmp"
	"context"
	"time"
)

// Report records the outcome of using a lease.
func (m *Memory) Report(ctx context.Context, id string, r Report) error {
	switch r.Outcome {
	case OK, RateLimited, Banned, Failed, Unreachable:
	default:
		return ErrInvalidResult
	}
	if err := m.sync(ctx, maxBacklog); err != nil {
		return err
	}
	var failed, served string
	var err error
	transient := m.withLease(id, func(now time.Time) {
		failed, err = m.report(id, r, now)
		served = m.served(id, r, now)
	})
	if served != "" {
		m.config.Served(served)
	}
	if failed != "" {
		m.config.Failed(failed)
	}
	if err := m.commit(ctx, transient && (r.Outcome == OK || r.Outcome == Failed)); err != nil {
		return err
	}
	return err
}

// report applies a report, and returns the key to call Config.Failed with, if any.
func (m *Memory) report(id string, r Report, now time.Time) (failed string, err error) {
	t := m.leases.find(id)
	switch {
	case m.logFailed:
		return "", m.stopped
	case t == nil:
		return "", ErrUnknown
	}
	t.reported = true
	r.Target = cmp.Or(m.keyOf(r.Target, r.Part), t.target)
	if r.Target == "" && r.Outcome == Unreachable {
		r.Outcome = Failed
	}
	m.demand.paced.countReport(r)
	m.noteResult(m.members.ofLease(t), r, now)
	switch p := m.members.ofLease(t); {
	case p == nil && t.exitName(p) == "", p.excuses(t, r.Outcome):
	case r.Outcome != Failed:
		m.reportOnTarget(p, t, r, now)
	case p != nil:
		if m.blamesProxy(p, t, r) {
			m.failures.fail(p, t, now)
		}
		if p.shouldNotify(now) {
			failed = p.candidate.Key
		}
	}
	return failed, nil
}

// reportOnTarget applies any outcome but Failed. p is nil if the proxy is gone.
func (m *Memory) reportOnTarget(p *member, t *slot, r Report, now time.Time) {
	if p != nil && r.Outcome != Unreachable {
		m.failures.worked(p)
	}
	answer := answerOf(r)
	if r.Outcome == Unreachable && m.learnsFrom(p, t, r, nil) {
		r.Outcome = RateLimited
	}
	if p != nil {
		m.config.Observer.Reported(p.candidate, r, m.sent(t, r, now))
	}
	switch stats := &m.rules.of(r.Target).stats; r.Outcome {
	case OK:
		m.learnFromPage(p, t, r, now)
		m.liftQuotas(r, now)
		m.notePage(t, r.Target, now)
		m.cooldowns.succeed(p, t, r.Target)
		if p != nil {
			m.usage.uncountIdle(t.open)
			m.sessions.follow(t.open, now)
			m.sessions.exitServed(t, r.Target, now)
		}
		return
	case RateLimited:
		stats.RateLimits++
	case Banned:
		stats.Bans++
		t.open.banSiblings()
	case Failed, Unreachable:
	}
	if r.statesSpent() && r.Quota.Shared { // a spent key holds no proxy back
		m.learnSpent(p, m.visit(p, t, r, now), r)
		return
	}
	m.cool(p, t, r, answer, now)
}
