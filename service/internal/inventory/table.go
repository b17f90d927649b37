package inventory

import (
	"maps"
	"slices"
	"strings"
	"sync"
)

// table holds instances of one provider. The zero value is empty, and safe for concurrent use.
type table struct {
	mu      sync.Mutex
	byID    map[string]Instance
	updates []*update
}

// update is a list in progress. It must not undo what other calls show meanwhile.
type update struct {
	table *table
	newer map[string]bool // by ID
}

func (t *table) put(in Instance) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.byID == nil {
		t.byID = map[string]Instance{}
	}
	t.byID[in.ID] = in
	t.changed(in.ID)
}

func (t *table) remove(id string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	delete(t.byID, id)
	t.changed(id)
}

func (t *table) changed(id string) {
	for _, u := range t.updates {
		u.newer[id] = true
	}
}

// all returns the instances, sorted by ID.
func (t *table) all() []Instance {
	t.mu.Lock()
	defer t.mu.Unlock()
	return slices.SortedFunc(maps.Values(t.byID), func(a, b Instance) int { return strings.Compare(a.ID, b.ID) })
}

func (t *table) beginUpdate() *update {
	t.mu.Lock()
	defer t.mu.Unlock()
	u := &update{t, map[string]bool{}}
	t.updates = append(t.updates, u)
	return u
}

// replace gives the table the result of the list.
func (u *update) replace(listed []Instance) {
	t, next := u.table, map[string]Instance{}
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, in := range listed {
		if !u.newer[in.ID] {
			next[in.ID] = in
		}
	}
	for id, in := range t.byID {
		if u.newer[id] {
			next[id] = in
		}
	}
	t.byID = next
}

func (u *update) end() {
	t := u.table
	t.mu.Lock()
	defer t.mu.Unlock()
	t.updates = slices.DeleteFunc(t.updates, func(other *update) bool { return other == u })
}
