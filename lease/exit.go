package lease

import "time"

// exitPrefix begins Record.Key for the cooldowns of a named exit. Earlier releases and all logs take that for the key of a proxy,
// so they keep the record.
const exitPrefix = "@exit/"

// exit is what cooldowns belong to. A named exit exists while it has proxies or cooldowns. An exit without a name is private to one
// incarnation of a proxy, and exists while it has cooldowns: those of [Unreachable], and bans if the proxy has no other exit.
type exit struct {
	name      string
	proxies   []*member
	cooldowns map[string]*cooldown // by target
}

// The positions in member.exits.
const (
	privateExit = iota
	presumedExit
	observedExit
	formerExit
	exitKinds
)

// exitLink is the place of a proxy in one of its exits. The zero value is no exit.
type exitLink struct {
	*exit
	at int // in exit.proxies
}

// cooldownsFor returns the cooldowns that apply to a target: its own and that for all targets. Either may be nil, and so may e.
func (e *exit) cooldownsFor(target string) [2]*cooldown {
	switch {
	case e == nil || len(e.cooldowns) == 0:
		return [2]*cooldown{}
	case target == "":
		return [2]*cooldown{e.cooldowns[""]}
	}
	return [2]*cooldown{e.cooldowns[target], e.cooldowns[""]}
}

// all yields the cooldowns of an exit, which may be nil.
func (e *exit) all(yield func(*cooldown) bool) {
	if e == nil {
		return
	}
	for _, c := range e.cooldowns {
		if !yield(c) {
			return
		}
	}
}

// private returns the private exit of a proxy, and creates it if there is none. The caller adds a cooldown.
func (p *member) private() *exit {
	if p.exits[privateExit].exit == nil {
		p.exits[privateExit].exit = &exit{proxies: []*member{p}}
	}
	return p.exits[privateExit].exit
}

// linkTo returns the link of a proxy to an exit, or nil.
func (p *member) linkTo(e *exit) *exitLink {
	for i := range p.exits {
		if p.exits[i].exit == e {
			return &p.exits[i]
		}
	}
	return nil
}

// namedExit returns an exit, and creates it if there is none. The caller adds a proxy or a cooldown.
func (m *Memory) namedExit(name string) *exit {
	e := m.exits[name]
	if e == nil {
		e = &exit{name: name}
		m.exits[name] = e
	}
	return e
}

// setExits links a proxy to the exits of its candidate, and passes its private bans to them. The caller updates the index for p.
func (m *Memory) setExits(p *member, now time.Time) {
	c := p.candidate
	m.leaveExits(p)
	m.joinExit(p, observedExit, c.Exit)
	if c.PresumedExit != c.Exit {
		m.joinExit(p, presumedExit, c.PresumedExit)
	}
	if c.FormerExit != c.Exit && c.FormerExit != c.PresumedExit {
		m.joinExit(p, formerExit, c.FormerExit)
	}
	for ban := range p.exits[privateExit].all {
		if e := m.exits[c.exitName()]; e != nil && ban.outcome != Unreachable {
			m.moveCooldown(ban, e)
			m.exitChanged(e, now)
		}
	}
}

func (m *Memory) joinExit(p *member, kind int, name string) {
	if name != "" {
		e := m.namedExit(name)
		p.exits[kind] = exitLink{e, len(e.proxies)}
		e.proxies = append(e.proxies, p)
	}
}

// leaveExits takes a proxy out of its named exits.
func (m *Memory) leaveExits(p *member) {
	for kind := presumedExit; kind < exitKinds; kind++ {
		e, at := p.exits[kind].exit, p.exits[kind].at
		if e == nil {
			continue
		}
		end := len(e.proxies) - 1
		last := e.proxies[end]
		e.proxies[at], last.linkTo(e).at = last, at
		e.proxies[end] = nil
		e.proxies, p.exits[kind] = e.proxies[:end], exitLink{}
		m.forgetExitIfUnused(e)
	}
}

func (m *Memory) forgetExitIfUnused(e *exit) {
	switch {
	case len(e.cooldowns) > 0:
	case e.name == "":
		e.proxies[0].exits[privateExit] = exitLink{}
		m.forgetIfUnused(e.proxies[0])
	case len(e.proxies) == 0:
		delete(m.exits, e.name)
	}
}

// exitChanged updates the proxies of an exit after a change of its cooldowns that may have freed them.
func (m *Memory) exitChanged(e *exit, now time.Time) {
	m.exitBlocked(e, now)
	for _, p := range e.proxies {
		m.waiting.freed(p)
	}
}

// exitBlocked updates the proxies of an exit after a change of its cooldowns that frees none.
func (m *Memory) exitBlocked(e *exit, now time.Time) {
	for _, p := range e.proxies {
		m.index.update(p, now)
		m.waiting.mayMove(p)
	}
}

// exitName returns the exit that the bans of a lease belong to: that of its grant, or else the one that its proxy has got since.
// p is nil if the proxy is gone.
func (t *slot) exitName(p *member) string {
	if name := t.granted.exitName(); name != "" || p == nil {
		return name
	}
	return p.candidate.exitName()
}
