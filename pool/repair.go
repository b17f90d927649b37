package pool

import (
	"slices"
	"time"

	"github.com/proxyfleet/fleet/proxy"
)

// defaultRepairAfter is the default of Config.RepairAfter.
const defaultRepairAfter = 10 * time.Minute

// period is the time from the first to the last of a series of failed connections. The zero value is no series.
type period struct{ first, last time.Time }

// markDead moves one member whose proxy has died out of kept, so that it gets a successor. No repair begins while a member is
// starting, so a successor that never gets Ready is the last.
func (p *plan) markDead() {
	active := p.active()
	if !slices.ContainsFunc(p.kept, (*member).broken) {
		return
	}
	if len(active) <= p.status.Desired && slices.ContainsFunc(active, (*member).starting) {
		return
	}
	reached := reachedSince(active)
	i := slices.IndexFunc(p.kept, func(m *member) bool {
		since, ok := reached[m.zone()]
		return ok && m.broken() && m.unreachable.last.Sub(latest(m.unreachable.first, since)) >= p.repairAfter &&
			mostReady(active, m.unreachable.last)
	})
	if i >= 0 {
		p.kept[i].due = causeUnreachable
		p.dead = []*member{p.kept[i]}
		p.kept = slices.Delete(p.kept, i, i+1)
	}
}

// mostReady reports whether most members are Ready, apart from those that are starting. One that has recovered after a failed probe
// does not count: the next probe may succeed as well.
func mostReady(members []*member, probed time.Time) bool {
	ready := count(members, func(m *member) bool {
		recovered := m.healthySince().After(m.Status.FirstReadyTime.Std())
		return m.ready() && (!recovered || probed.Sub(m.healthySince()) > time.Second) // conditions have whole seconds
	})
	return 2*ready > count(members, (*member).started)
}

func (m *member) healthySince() time.Time {
	healthy, _ := m.Status.Condition(proxy.Healthy)
	return healthy.LastTransitionTime.Std()
}

// reachedSince returns, for each zone with a Ready member, since when one has been healthy. Earlier failures may be those of the
// network: after a partition, the members recover one by one.
func reachedSince(members []*member) map[string]time.Time {
	reached := map[string]time.Time{}
	for _, m := range members {
		if !m.ready() || m.unreachable.last.After(m.unreachable.first) { // the verdict lags behind the probes
			continue
		}
		if since, ok := reached[m.zone()]; !ok || m.healthySince().Before(since) {
			reached[m.zone()] = m.healthySince()
		}
	}
	return reached
}

// releaseDead drains the dead member once its successor is Ready.
func (p *plan) releaseDead() {
	if len(p.dead) > 0 && count(slices.Concat(p.kept, p.due), (*member).started) >= p.status.Desired {
		p.retire(p.dead[0], "")
		p.dead = nil
	}
}
