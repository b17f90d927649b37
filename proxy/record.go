package proxy

import (
	"fmt"
	"maps"
	"reflect"
)

// Record is a proxy with the fields that only its store uses.
type Record struct {
	Proxy
	// Source names the caller that declared the proxy; see [Declarer].
	Source string `json:"source,omitempty"`
	// Declared are the annotations that the source declared last.
	Declared map[string]string `json:"declared,omitempty"`
}

// clone returns a copy that shares nothing with r.
func (r *Record) clone() *Record {
	return &Record{Proxy: *r.Proxy.Clone(), Source: r.Source, Declared: maps.Clone(r.Declared)}
}

// accepts checks that a source may declare the record anew.
func (r *Record) accepts(d Declaration, source string) error {
	switch {
	case r.Deleting:
		return ErrTerminating
	case r.Source != source:
		return fmt.Errorf("%w: %s", ErrOtherSource, r.Source)
	}
	return ValidateUpdate(r.Spec, d.Spec)
}

// redeclared returns what a record becomes by a declaration.
func (r *Record) redeclared(d Declaration) *Record {
	c := new(*r)
	c.Annotations, c.Declared = d.MergeAnnotations(r.Annotations, r.Declared), maps.Clone(d.Annotations)
	if spec := d.Spec.Canonical(); c.Generation == 0 || !reflect.DeepEqual(spec, c.Spec) {
		c.Spec = spec
		c.Generation++
	}
	return c
}

// MergeAnnotations returns the annotations of a record after [Declarer.Put], given its current ones and those of the previous
// declaration. It is for implementations of stores.
func (d Declaration) MergeAnnotations(current, previous map[string]string) map[string]string {
	merged := maps.Clone(current)
	for k, v := range previous {
		if _, stays := d.Annotations[k]; !stays && merged[k] == v {
			delete(merged, k)
		}
	}
	for k, v := range d.Annotations {
		if was, known := previous[k]; known && was == v {
			continue // another writer may have changed it since it was declared
		}
		if merged == nil {
			merged = map[string]string{}
		}
		merged[k] = v
	}
	return merged
}

// declaresSame reports whether two states of a record have the same spec and annotations.
func (r *Record) declaresSame(o *Record) bool {
	return r.Generation == o.Generation && maps.Equal(r.Declared, o.Declared) && maps.Equal(r.Annotations, o.Annotations)
}
