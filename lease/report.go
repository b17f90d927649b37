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
	var failed string
	var err error
	transient := m.withLease(id, func(now time.Time) { failed, err = m.report(id, r, now) })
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
	case m.stopped != nil:
		return "", m.stopped
	case t == nil:
		return "", ErrUnknown
	}
	p := m.leased(t)
	if p == nil {
		return "", nil
	}
	if r.Target = cmp.Or(r.Target, t.target); r.Target == "" && r.Outcome == Unreachable {
		r.Outcome = Failed
	}
	if r.Outcome != Failed && r.Outcome != Unreachable {
		m.worked(p, now)
	}
	switch rule := m.rules.of(r.Target); r.Outcome {
	case OK:
		m.succeed(p, t, r.Target, now)
		m.follow(t.open, now)
	case RateLimited:
		rule.stats.RateLimits++
		m.cool(p, t, r, rule, now)
	case Banned:
		rule.stats.Bans++
		m.cool(p, t, r, rule, now)
	case Unreachable:
		m.cool(p, t, r, rule, now)
	case Failed:
		m.fail(p, t, now)
		if p.shouldNotify(now) {
			failed = p.candidate.Key
		}
	}
	if r.Outcome != OK {
		m.waiting.mayMove(p)
	}
	m.serve(now)
	return failed, nil
}
