package proxy

import (
	"hash/maphash"
	"maps"
	"slices"
)

// slots is how many parts of each kind a sharer remembers.
const slots = 1024

// sharer makes records share their equal parts, which are half of their memory in a long list. It remembers recent parts by
// their hashes.
type sharer struct {
	seed       maphash.Seed
	maps       [slots]map[string]string
	conditions [slots][]Condition
	strings    [slots]string
}

// share replaces the maps and the conditions of r by equal ones. They must not be modified afterwards.
func (s *sharer) share(r *Record) {
	s.shareMap(&r.Annotations)
	s.shareMap(&r.Declared)
	s.shareMap(&r.Spec.Attributes)
	s.shareConditions(&r.Status.Conditions)
}

func (s *sharer) shareMap(m *map[string]string) {
	if len(*m) == 0 {
		return
	}
	var hash uint64
	for k, v := range *m {
		hash += maphash.Comparable(s.seed, [2]string{k, v})
	}
	if slot := &s.maps[hash%slots]; maps.Equal(*slot, *m) {
		*m = *slot
	} else {
		*slot = *m
	}
}

func (s *sharer) shareConditions(all *[]Condition) {
	if len(*all) == 0 {
		return
	}
	var hash uint64
	for _, c := range *all {
		hash += maphash.Comparable(s.seed, c)
	}
	if slot := &s.conditions[hash%slots]; slices.Equal(*slot, *all) {
		*all = *slot
	} else {
		*slot = *all
	}
}

// shareStrings replaces the strings that recur, of which a decoded record has its own copies. No reader may have a part of r.
func (s *sharer) shareStrings(r *Record) {
	share := func(all ...*string) {
		for _, text := range all {
			if slot := &s.strings[maphash.String(s.seed, *text)%slots]; *slot == *text {
				*text = *slot
			} else {
				*slot = *text
			}
		}
	}
	share(&r.Namespace, &r.Name, &r.Source, (*string)(&r.Spec.Mode), (*string)(&r.Status.Phase), &r.Status.Instance.Host)
	if e := r.Spec.Endpoint; e != nil {
		share((*string)(&e.Scheme), &e.Host)
	}
	if c := r.Spec.Credentials; c != nil {
		share(&c.SecretRef.Name, &c.SecretRef.UsernameKey, &c.SecretRef.PasswordKey)
	}
	for i := range r.Status.Conditions {
		c := &r.Status.Conditions[i]
		share((*string)(&c.Type), (*string)(&c.Status), &c.Reason, &c.Message)
	}
}
