package proxy

import (
	"maps"
	"slices"
)

// table holds records and their indexes. It is not safe for concurrent use, except for get and referrers.
type table struct {
	rows map[Key]*row
	// refs holds the records that refer to each Secret, except the one with the name of the Secret: a list of proxies has
	// such a Secret for each line.
	refs   map[Key]map[Key]bool
	packer *packer
	buffer buffer // for removeRefs

	sorted []*row // by key; nil after a key was added or removed
	lent   bool   // a reader has sorted, so a change needs a copy
}

func newTable() table {
	return table{rows: map[Key]*row{}, refs: map[Key]map[Key]bool{}, packer: newPacker()}
}

// get returns a record, or nil. Its maps and slices must not be modified.
func (t *table) get(k Key) *Record {
	if r := t.rows[k]; r != nil {
		return r.unpack(new(buffer))
	}
	return nil
}

// set adds or replaces a record, which must not be modified afterwards.
func (t *table) set(r *Record) {
	packed := t.packer.pack(r)
	t.removeRefs(r.Key)
	t.rows[packed.key()] = packed
	t.addRefs(r)

	i, found := slices.BinarySearchFunc(t.sorted, r.Key, func(r *row, k Key) int { return r.key().Compare(k) })
	if !found {
		t.sorted = nil
		return
	}
	if t.lent {
		t.sorted, t.lent = slices.Clone(t.sorted), false
	}
	t.sorted[i] = packed
}

func (t *table) remove(k Key) {
	t.removeRefs(k)
	delete(t.rows, k)
	t.sorted = nil
}

// view returns all rows in the order of their keys. Later changes do not affect the result.
func (t *table) view() []*row {
	if t.sorted == nil {
		t.sorted = make([]*row, 0, len(t.rows))
		for _, r := range t.rows {
			t.sorted = append(t.sorted, r)
		}
		slices.SortFunc(t.sorted, func(a, b *row) int { return a.key().Compare(b.key()) })
	}
	t.lent = true
	return slices.Clip(t.sorted)
}

// referrers returns the keys of the records that refer to a Secret.
func (t *table) referrers(secret Key) []Key {
	keys := slices.Collect(maps.Keys(t.refs[secret]))
	if r := t.get(secret); r != nil && slices.Contains(secretRefs(r.Spec), secret.Name) {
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
	r := t.rows[k]
	if r == nil {
		return
	}
	for _, name := range secretRefs(r.unpack(&t.buffer).Spec) {
		ref := Key{k.Namespace, name}
		if delete(t.refs[ref], k); len(t.refs[ref]) == 0 {
			delete(t.refs, ref)
		}
	}
}
