package listsource

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/proxyfleet/fleet/proxy"
)

// The conditions of a source follow kstatus. Lists often have dead entries, so one that can be leased makes it Ready.
const (
	conditionReady       proxy.ConditionType = "Ready"
	conditionReconciling proxy.ConditionType = "Reconciling"
	conditionStalled     proxy.ConditionType = "Stalled"
)

// summarize returns the conditions for a status. Those that have not changed keep their times.
func (f *follower) summarize(ctx context.Context, s Status) []proxy.Condition {
	if f.conditions == nil {
		f.conditions = f.inherited.Conditions
	}
	ready := proxy.Condition{Type: conditionReady, Status: proxy.True, Reason: "EntriesReady"}
	if s.Ready == 0 {
		ready.Status, ready.Reason, ready.Message = proxy.False, "NoEntryReady", "no entry can be leased"
	}
	progress := f.progress(ctx, s, ready)
	all := proxy.Status{Conditions: slices.DeleteFunc(slices.Clone(f.conditions), func(c proxy.Condition) bool {
		return c.Type != conditionReady && c.Type != progress.Type
	})}
	for _, c := range []proxy.Condition{ready, progress} {
		if c.LastTransitionTime = proxy.At(time.Now()); c.Type != "" {
			all.SetCondition(c)
		}
	}
	f.conditions = all.Conditions
	return f.conditions
}

// progress returns Reconciling, Stalled, or the zero condition. A missing Secret is often applied a moment later, and a failed
// write is repeated, so neither stalls a source.
func (f *follower) progress(ctx context.Context, s Status, ready proxy.Condition) proxy.Condition {
	c := proxy.Condition{Type: conditionReconciling, Status: proxy.True, Reason: "ListNotApplied", Message: s.Problem}
	if s.Problem != "" {
		if f.readErr != nil && !errors.As(f.readErr, new(missingSecretError)) {
			c.Type = conditionStalled
		}
		return c
	}
	switch outdated := f.records.outdated(ctx); {
	case outdated > 0:
		c.Reason, c.Message = "EntriesOutdated", fmt.Sprintf("%d entries do not have the template yet, or lack a Secret", outdated)
	case ready.Status == proxy.False:
		c.Reason, c.Message = ready.Reason, ready.Message
	default:
		return proxy.Condition{}
	}
	return c
}

// outdated counts the entries whose spec the reconciler has not applied.
func (r *records) outdated(ctx context.Context) (n int) {
	for _, e := range r.wanted {
		p, err := proxy.Peek(ctx, r.cfg.Proxies, r.key(e.Name))
		if err != nil {
			n++
		} else if resolved, _ := p.Status.Condition(proxy.Resolved); p.Status.ObservedGeneration != p.Generation || resolved.Status == proxy.False {
			n++
		}
	}
	return n
}
