package testenv

import (
	"reflect"
	"slices"
	"strings"
)

// JSONFields returns the path and the kind of each field that encoding/json writes for a type, in order. A format of stored data is the list of
// these: a release that refuses unknown fields cannot read data with one more.
func JSONFields(t reflect.Type) []string {
	all := fields(t, "")
	slices.Sort(all)
	return all
}

func fields(t reflect.Type, path string) []string {
	switch t.Kind() {
	case reflect.Pointer:
		return fields(t.Elem(), path)
	case reflect.Slice, reflect.Array:
		return fields(t.Elem(), path+"[]")
	case reflect.Map:
		return fields(t.Elem(), path+"{}")
	case reflect.Struct:
		if below := fieldsOf(t, path); below != nil {
			return below
		}
	}
	return []string{path + " " + t.Kind().String()}
}

// fieldsOf returns the fields of a struct, and nil for one that has none: it encodes itself.
func fieldsOf(t reflect.Type, path string) (all []string) {
	for field := range t.Fields() {
		name, _, _ := strings.Cut(field.Tag.Get("json"), ",")
		switch {
		case name == "-" || !field.IsExported() && !field.Anonymous:
		case field.Anonymous && name == "":
			all = append(all, fieldsOf(field.Type, path)...)
		default:
			all = append(all, fields(field.Type, path+"."+name)...)
		}
	}
	return all
}
