package lease

import (
	"cmp"
	"context"
)

// Report records the outcome of using a lease.
func (m *Memory) Report(ctx context.Context, id string, r Report) error {
	switch r.Outcome {
	case OK, RateLimited, Banned, Failed:
	default:
		return ErrInvalidResult
	}
	if err := m.sync(ctx, maxBacklog); err != nil {
		return err
	}
	failed, err := m.report(id, r)
	if failed != "" {
		m.config.Failed(failed)
	}
	if err := m.sync(ctx, 0); err != nil {
		return err
	}
	return err
}

// report applies a report, and returns the key to call Config.Failed with, if any.
func (m *Memory) report(id string, r Report) (failed string, err error) {
	m.mu.Lock()
	defer m.unlock()
	now := m.advance()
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
	if r.Outcome != Failed {
		m.worked(p, now)
	}
	r.Target = cmp.Or(r.Target, t.target)
	switch rule := m.rules.of(r.Target); r.Outcome {
	case OK:
		m.succeed(p, t, r.Target, now)
	case RateLimited:
		rule.stats.RateLimits++
		m.cool(p, t, r, rule, now)
	case Banned:
		rule.stats.Bans++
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
