package pool

import (
	"cmp"
	"slices"
)

// exit returns the address that sites see of the member.
func (m *member) exit() string { return cmp.Or(m.Status.ExitAddress(), m.Status.Instance.Host) }

// parkRecycled sets aside the successors that were given a released address that is still banned. Such a ban says nothing about new
// addresses. An exit that another member has too was not released but is shared, as behind a NAT, so replacements do not help there.
func (p *plan) parkRecycled() {
	holders := map[string]int{}
	for _, m := range p.active() {
		holders[m.exit()]++
	}
	p.kept = slices.DeleteFunc(p.kept, func(m *member) bool {
		if !m.inherited || holders[m.exit()] > 1 {
			return false
		}
		m.refused = false
		if m.young {
			return false
		}
		m.due = causeBan
		p.parked = append(p.parked, m)
		return true
	})
}

// releaseParked drains the parked members that are surplus, once no other member is starting. Until then they hold their addresses,
// so that the backend cannot assign those again.
func (p *plan) releaseParked() {
	coming := slices.ContainsFunc(p.kept, func(m *member) bool { return m.coming(p.now) })
	if len(p.parked) == 0 || coming || len(p.create)+len(p.unseen) > 0 {
		return
	}
	p.parked = p.shed(p.parked, len(p.active())-p.status.Desired, func(*member) bool { return true })
}
