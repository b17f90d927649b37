package pool

import (
	"cmp"
	"slices"

	"github.com/proxyfleet/fleet/proxy"
)

// showProgress sets or removes the conditions Reconciling and Stalled.
func (p *plan) showProgress() {
	t, why := p.progress()
	p.status.Conditions = slices.DeleteFunc(p.status.Conditions, func(c proxy.Condition) bool {
		return c.Type != t && (c.Type == conditionReconciling || c.Type == conditionStalled)
	})
	if t != "" {
		p.setCondition(t, true, why)
	}
}

// progress returns the condition that holds, or "". Replacements for age or bans are routine, and count only if they fail.
func (p *plan) progress() (proxy.ConditionType, note) {
	failed := slices.IndexFunc(p.kept, p.stalls)
	outdated := count(p.active(), func(m *member) bool { return !m.current() || !m.applied() })
	ready, why := p.readiness()
	switch {
	case p.pool.Deleting:
		return conditionReconciling, why
	case p.invalid != nil:
		return conditionStalled, p.limit
	case failed >= 0:
		return conditionStalled, p.kept[failed].failureNote()
	case p.spec.Paused && p.awaitsResumption():
		return conditionReconciling, note{"Paused", "the members differ from the spec, and the pool is paused"}
	case outdated+len(p.update) > 0:
		return conditionReconciling, cmp.Or(p.limit, notef("MembersOutdated", "%d members do not have the template yet", max(outdated, len(p.update))))
	case !ready:
		return conditionReconciling, cmp.Or(p.limit, why)
	}
	return "", note{}
}

// stalls reports whether a member has failed with the present template. An edit in place may correct a member that never
// became Ready, so the member gets bootTime again from the start of that rollout.
func (p *plan) stalls(m *member) bool {
	if !m.failed(p.now) || slices.Contains(p.update, m) || m.Status.ObservedGeneration < m.Generation {
		return false
	}
	rollout, _ := (&proxy.Status{Conditions: p.status.Conditions}).Condition(conditionReconciling)
	edited := m.Generation > 1 && rollout.Status == proxy.True && p.now.Sub(rollout.LastTransitionTime.Std()) < bootTime
	return m.Status.Phase == proxy.Failed || !edited
}

// awaitsResumption reports whether a paused pool has another size than it should, or a member with an earlier template.
func (p *plan) awaitsResumption() bool {
	resized := p.status.Desired < int(*p.spec.Replicas) || p.spec.Demand == nil && p.status.Desired > int(*p.spec.Replicas)
	return resized || len(p.unedited()) > 0 || count(p.active(), (*member).current) < p.status.Replicas
}

// applied reports whether the reconciler has applied the spec of a member.
func (m *member) applied() bool {
	return m.Status.ObservedGeneration == m.Generation && !m.unresolved()
}
