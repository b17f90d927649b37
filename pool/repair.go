package pool

import (
	"slices"
	"time"

	"github.com/proxyfleet/fleet/proxy"
)

// defaultRepairAfter is the default of Config.RepairAfter.
const defaultRepairAfter = 10 * time.Minute

// period is a result of Config.Unreachable. It is zero before the first probe.
type period struct{ first, last time.Time }

// reached reports whether the proxy is known to accept connections.
func (u period) reached() bool { return u.first.IsZero() && !u.last.IsZero() }

// after returns how long connections have failed after t.
func (u period) after(t time.Time) time.Duration {
	if u.first.IsZero() {
		return 0
	}
	return u.last.Sub(latest(u.first, t))
}

// markDead moves one member whose proxy has died out of kept, so that it gets a successor. No repair begins while a member is
// starting, so a successor that never gets Ready is the last.
func (p *plan) markDead() {
	active := p.active()
	if !p.repairs || !slices.ContainsFunc(p.kept, (*member).broken) {
		return
	}
	if len(active) <= p.status.Desired && slices.ContainsFunc(active, (*member).starting) {
		return
	}
	i := p.findDead(active)
	if i < 0 && len(active) == p.status.Desired+1 {
		i = p.findInRepair(active)
	}
	if i < 0 {
		p.unrepaired = p.repairLimit()
		return
	}
	p.kept[i].due = causeUnreachable
	p.dead = []*member{p.kept[i]}
	p.kept = slices.Delete(p.kept, i, i+1)
}

// repairLimit names a member that has been unreachable for long enough, in a pool that repairs none. It is zero if there is none.
func (p *plan) repairLimit() note {
	i := slices.IndexFunc(p.kept, func(m *member) bool { return m.broken() && m.unreachable.after(time.Time{}) >= p.repairAfter })
	if i < 0 {
		return note{}
	}
	return notef(reasonMemberUnreachable, "%[1]s accepts no connections, but too few members of its zone or pool are Ready to rule out "+
		`a network fault; the command "drain %[1]s -n %[2]s" replaces it`, p.kept[i].Name, p.kept[i].Namespace)
}

// findDead returns the index in kept of a member that the probes show to be dead, or -1.
func (p *plan) findDead(active []*member) int {
	reached := reachedSince(active)
	return slices.IndexFunc(p.kept, func(m *member) bool {
		since, ok := reached[m.zone()]
		return ok && m.broken() && m.unreachable.after(since) >= p.repairAfter && mostReady(active, m.unreachable.last)
	})
}

// findInRepair returns the index in kept of the member whose repair is under way, or -1: it was failing among healthy peers when the
// newest member was added, and has not been reached since. Otherwise each restart and each outage of the probes would cost a successor.
func (p *plan) findInRepair(active []*member) int {
	newest := slices.MaxFunc(active, func(a, b *member) int { return a.Created.Std().Compare(b.Created.Std()) })
	healthy := slices.DeleteFunc(slices.Clone(active), func(m *member) bool {
		return m == newest || m.starting() || m.failsSince(newest.Created.Std())
	})
	if len(p.due) > 0 || 2*len(healthy) <= p.status.Desired { // the newest may be the successor of one that is due
		return -1
	}
	peers := byZone(healthy)
	return slices.IndexFunc(p.kept, func(m *member) bool {
		return m.failsSince(newest.Created.Std()) && !m.unreachable.reached() && len(peers[m.zone()]) > 0 && !m.young
	})
}

// failsSince reports whether the member has been broken from t on.
func (m *member) failsSince(t time.Time) bool { return m.broken() && !m.healthySince().After(t) }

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
		if !m.ready() || m.unreachable.after(time.Time{}) > 0 { // the verdict lags behind the probes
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
