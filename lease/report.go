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
	target := cmp.Or(r.Target, t.target)
	switch r.Outcome {
	case OK:
		m.succeed(p, t, target, now)
	case RateLimited, Banned:
		m.cool(p, t, target, now)
	case Failed:
		if p.shouldNotify(now) {
			failed = p.candidate.Key
		}
	}
	m.serve(now)
	return failed, nil
}
