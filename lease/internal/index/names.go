package index

// nameTable finds proxies by name. Unlike keys, names need not be unique, so each begins a list.
type nameTable[P Proxy[P]] map[string]*Node[P]

// namesake links the proxies with one name.
type namesake[P Proxy[P]] struct{ prev, next *Node[P] }

// set files a proxy under a name.
func (t nameTable[P]) set(p *Node[P], name string) {
	if name == p.name {
		return
	}
	if name == p.Key {
		name = p.Key // One copy of the string is enough.
	}
	t.remove(p)
	if first := t[name]; first != nil {
		first.namesake.prev, p.namesake.next = p, first
	}
	t[name], p.name = p, name
}

func (t nameTable[P]) remove(p *Node[P]) {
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
	p.name, p.namesake = "", namesake[P]{}
}

// Named returns a proxy with a name, or the zero value.
func (x *Index[P]) Named(name string) (p P) {
	if node := x.names[name]; node != nil {
		return node.Proxy
	}
	return p
}
