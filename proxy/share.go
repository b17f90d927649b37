package proxy

import (
	"hash/maphash"
	"maps"
	"slices"
)

// sharer makes records share their equal parts, which are half of their memory in a long list. It remembers a fixed number of
// recent parts.
type sharer struct {
	seed       maphash.Seed
	maps       [1024]map[string]string // by hash
	conditions []Condition
}

// share replaces parts of r by equal ones. They must not be modified afterwards.
func (s *sharer) share(r *Record) {
	r.Annotations, r.Declared, r.Spec.Attributes = s.shared(r.Annotations), s.shared(r.Declared), s.shared(r.Spec.Attributes)
	if len(s.conditions) == 0 || !slices.Equal(s.conditions, r.Status.Conditions) {
		s.conditions = r.Status.Conditions
	}
	r.Status.Conditions = s.conditions
}

func (s *sharer) shared(m map[string]string) map[string]string {
	if len(m) == 0 {
		return m
	}
	var hash uint64
	for k, v := range m {
		hash += maphash.Comparable(s.seed, [2]string{k, v})
	}
	slot := &s.maps[hash%uint64(len(s.maps))]
	if !maps.Equal(*slot, m) {
		*slot = m
	}
	return *slot
}
