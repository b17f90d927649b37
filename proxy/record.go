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
	c.Annotations, c.Declared = maps.Clone(r.Annotations), maps.Clone(d.Annotations)
	if spec := d.Spec.Canonical(); c.Generation == 0 || !reflect.DeepEqual(spec, c.Spec) {
		c.Spec = spec
		c.Generation++
	}
	for k, v := range r.Declared {
		if _, stays := d.Annotations[k]; !stays && c.Annotations[k] == v {
			delete(c.Annotations, k)
		}
	}
	for k, v := range d.Annotations {
		if was, known := r.Declared[k]; known && was == v {
			continue // another writer may have changed it since it was declared
		}
		if c.Annotations == nil {
			c.Annotations = map[string]string{}
		}
		c.Annotations[k] = v
	}
	return c
}

// declaresSame reports whether two states of a record have the same spec and annotations.
func (r *Record) declaresSame(o *Record) bool {
	return r.Generation == o.Generation && maps.Equal(r.Declared, o.Declared) && maps.Equal(r.Annotations, o.Annotations)
}
