package proxy

import (
	"hash/maphash"
	"maps"
	"reflect"
	"slices"
)

// slots is how many recent parts of each type a packer remembers.
const slots = 1024

// packer makes rows that share their equal parts.
type packer struct {
	seed       maphash.Seed
	maps       [slots]map[string]string // by hash
	conditions [slots][]Condition       // by hash
	rests      map[kind]*Record
	buffer     buffer
}

// kind has the fields in which the values of row.rest often differ. A difference in another one only costs memory.
type kind struct {
	namespace   string
	generation  int64
	scheme      Scheme
	credentials bool
	fallback    bool
	phase       Phase
}

func newPacker() *packer { return &packer{seed: maphash.MakeSeed(), rests: map[kind]*Record{}} }

// pack returns the row of a record, whose maps and slices must not be modified afterwards.
func (p *packer) pack(r *Record) *row {
	var own ownFields
	rest := p.buffer.copy(r)
	own.exchange(rest)
	shareString(&own.secret, own.name)
	shareString(&own.host, own.endpointHost)
	p.shareMap(&own.attributes)
	p.shareConditions(&own.conditions)
	return &row{own, p.sharedRest(rest)}
}

// sharedRest returns a record that equals r, and is not r.
func (p *packer) sharedRest(r *Record) *Record {
	p.shareMap(&r.Annotations)
	p.shareMap(&r.Declared)
	k := kind{namespace: r.Namespace, generation: r.Generation, credentials: r.Spec.Credentials != nil, fallback: r.Spec.Fallback, phase: r.Status.Phase}
	if r.Spec.Endpoint != nil {
		k.scheme = r.Spec.Endpoint.Scheme
	}
	if !reflect.DeepEqual(p.rests[k], r) {
		if len(p.rests) >= slots {
			clear(p.rests)
		}
		p.rests[k] = new(buffer).copy(r)
	}
	return p.rests[k]
}

// shareString frees the bytes of s if other has the same.
func shareString(s *string, other string) {
	if *s == other {
		*s = other
	}
}

func (p *packer) shareMap(m *map[string]string) {
	if len(*m) == 0 {
		return
	}
	var hash uint64
	for k, v := range *m {
		hash += maphash.Comparable(p.seed, [2]string{k, v})
	}
	if slot := &p.maps[hash%slots]; maps.Equal(*slot, *m) {
		*m = *slot
	} else {
		*slot = *m
	}
}

func (p *packer) shareConditions(all *[]Condition) {
	if len(*all) == 0 {
		return
	}
	var hash uint64
	for _, c := range *all {
		hash += maphash.Comparable(p.seed, c)
	}
	if slot := &p.conditions[hash%slots]; slices.Equal(*slot, *all) {
		*all = *slot
	} else {
		*slot = *all
	}
}
