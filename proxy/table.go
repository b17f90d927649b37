package proxy

import (
	"hash/maphash"
	"maps"
	"slices"
)

// table holds records and their indexes. A record in it is replaced, never modified, so records may share their parts with
// each other and with readers. A table is not safe for concurrent use.
type table struct {
	records map[Key]*Record
	// refs holds the records that refer to each Secret, except the one with the name of the Secret: a list of proxies has
	// such a Secret for each line.
	refs   map[Key]map[Key]bool
	sharer sharer

	sorted []*Proxy // by key; nil after a key was added or removed
	lent   bool     // a reader has sorted, so a change needs a copy
}

func newTable() table {
	return table{records: map[Key]*Record{}, refs: map[Key]map[Key]bool{}, sharer: sharer{seed: maphash.MakeSeed()}}
}

// set adds or replaces a record, and takes ownership of it.
func (t *table) set(r *Record) {
	t.sharer.share(r)
	t.removeRefs(r.Key)
	t.records[r.Key] = r
	t.addRefs(r)

	i, found := slices.BinarySearchFunc(t.sorted, r.Key, func(p *Proxy, k Key) int { return p.Key.Compare(k) })
	if !found {
		t.sorted = nil
		return
	}
	if t.lent {
		t.sorted, t.lent = slices.Clone(t.sorted), false
	}
	t.sorted[i] = &r.Proxy
}

func (t *table) remove(k Key) {
	t.removeRefs(k)
	delete(t.records, k)
	t.sorted = nil
}

// view returns all records in the order of their keys. Later changes do not affect the result.
func (t *table) view() []*Proxy {
	if t.sorted == nil {
		t.sorted = make([]*Proxy, 0, len(t.records))
		for _, r := range t.records {
			t.sorted = append(t.sorted, &r.Proxy)
		}
		slices.SortFunc(t.sorted, func(a, b *Proxy) int { return a.Key.Compare(b.Key) })
	}
	t.lent = true
	return slices.Clip(t.sorted)
}

// referrers returns the keys of the records that refer to a Secret.
func (t *table) referrers(secret Key) []Key {
	keys := slices.Collect(maps.Keys(t.refs[secret]))
	if r := t.records[secret]; r != nil && slices.Contains(secretRefs(r.Spec), secret.Name) {
		keys = append(keys, r.Key)
	}
	return keys
}

func (t *table) addRefs(r *Record) {
	for _, name := range secretRefs(r.Spec) {
		ref := Key{r.Namespace, name}
		if ref == r.Key {
			continue
		}
		if t.refs[ref] == nil {
			t.refs[ref] = map[Key]bool{}
		}
		t.refs[ref][r.Key] = true
	}
}

func (t *table) removeRefs(k Key) {
	r := t.records[k]
	if r == nil {
		return
	}
	for _, name := range secretRefs(r.Spec) {
		ref := Key{k.Namespace, name}
		if delete(t.refs[ref], k); len(t.refs[ref]) == 0 {
			delete(t.refs, ref)
		}
	}
}
