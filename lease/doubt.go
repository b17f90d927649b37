package lease

import "github.com/proxyfleet/fleet/internal/request/history/shared"

// A proxy that rejects a request may refuse the account, or only that destination. A report of
// Failed would penalize it in both cases, so the request asks for a probe instead. The proxy
// stays in service until that probe fails.

func (m sharedStore) Probe(lease string, begin bool) shared.ProbeState {
	state, due := m.probeState(lease, begin)
	if due != "" {
		go m.config.Probe(due)
	}
	return state
}

// probeState also returns the key to call Config.Probe with, if any.
func (m sharedStore) probeState(lease string, begin bool) (_ shared.ProbeState, due string) {
	m.mu.Lock()
	defer m.unlock()
	now := m.advance()

	s := m.leases.find(lease)
	if s == nil || m.config.Probe == nil {
		return shared.NoFailure, ""
	}
	p := m.members.ofLease(s)
	if p == nil {
		return shared.NoFailure, ""
	}

	switch pending := p.candidate.Probed.Before(p.doubted); {
	case !p.candidate.Healthy:
		return shared.ProbeFailed, ""
	case pending && now.Sub(p.asked) < probePause:
		return shared.ProbePending, ""
	case pending: // The verdict may need several failed probes.
	case begin:
		p.doubted = now
	default:
		return shared.NoFailure, ""
	}
	p.asked = now
	return shared.ProbePending, p.candidate.Key
}
