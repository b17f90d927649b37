package lease

// nameTable finds proxies by [Endpoint.FullName]. Unlike keys, names need not be unique, so each begins a list.
type nameTable map[string]*member

// namesake links the proxies with one name.
type namesake struct{ prev, next *member }

// set files a proxy under the name of its current endpoint.
func (t nameTable) set(p *member) {
	name := p.candidate.Endpoint.FullName()
	if name == p.name {
		return
	}
	if name == p.candidate.Key {
		name = p.candidate.Key // one copy of the string is enough
	}
	t.remove(p)
	if first := t[name]; first != nil {
		first.namesake.prev, p.namesake.next = p, first
	}
	t[name], p.name = p, name
}

func (t nameTable) remove(p *member) {
	prev, next := p.namesake.prev, p.namesake.next
	switch {
	case prev != nil:
		prev.namesake.next = next
	case next != nil:
		t[p.name] = next
	default:
		delete(t, p.name)
	}
	if next != nil {
		next.namesake.prev = prev
	}
	p.name, p.namesake = "", namesake{}
}
