package main

import (
	"slices"
	"strings"
)

// schema describes the JSON of a Go type.
type schema struct {
	kind   string // a type of JSON Schema
	format string // of JSON Schema
	// element is the type of the items of an array, or of the values of a map.
	element *schema
	// These are set for a struct. Its fields include those of the embedded ones.
	name, text string
	fields     []field
	embedded   []*schema
}

// field is a field of an object.
type field struct {
	name, text string
	schema     *schema
	required   bool
	// bounds are the limits that the field has in its CustomResourceDefinition, as a sentence.
	bounds string
}

// object returns the struct that s is or holds, or nil.
func (s *schema) object() *schema {
	switch {
	case s.element != nil:
		return s.element.object()
	case s.name != "":
		return s
	}
	return nil
}

// suffix marks lists and maps in a table.
func (s *schema) suffix() string {
	switch {
	case s.kind == "array":
		return " (list)"
	case s.element != nil:
		return " (map)"
	}
	return ""
}

// path returns what leads from a field of this type to the fields of its object.
func (s *schema) path() string {
	switch {
	case s.kind == "array":
		return "[]" + s.element.path()
	case s.element != nil:
		return ".*" + s.element.path()
	}
	return "."
}

// place is where the fields of an object are described.
type place struct {
	heading string
	field   string // empty if the object is the whole table
}

// from refers to the place from the section with a heading.
func (pl place) from(heading string) string {
	switch {
	case pl.field == "" && pl.heading == heading:
		return "as above"
	case pl.field == "":
		return "as described under " + link(pl.heading, pl.heading)
	case pl.heading == heading:
		return "as in " + code(pl.field)
	}
	return "as in " + link(code(pl.field), pl.heading)
}

// fields returns the table of an object, with the fields of the objects in it.
func (p *page) fields(s *schema) string {
	return table(p.allRows(s), "field", "meaning")
}

// newFields is like fields, but only names the top-level fields that an earlier section describes in the same words.
func (p *page) newFields(s *schema) string {
	var rows [][]string
	var earlier repeats
	for _, row := range p.allRows(s) {
		if heading, ok := p.described[[2]string(row)]; ok && !strings.Contains(row[0], ".") {
			earlier.add(heading, row[0])
			continue
		}
		p.described[[2]string(row)] = p.heading
		rows = append(rows, row)
	}
	return table(rows, "field", "meaning") + earlier.text("Also takes")
}

func (p *page) allRows(s *schema) [][]string {
	for _, embedded := range s.embedded {
		p.places[embedded] = place{heading: p.heading}
	}
	return p.rows(s, "")
}

func (p *page) rows(s *schema, prefix string) (rows [][]string) {
	shown := slices.DeleteFunc(slices.Clone(s.fields), func(f field) bool { return slices.Contains(p.omitted, prefix+f.name) })
	for _, group := range groups(shown) {
		var names []string
		for _, f := range group {
			names = append(names, code(prefix+f.name)+f.schema.suffix())
		}
		f := group[0]
		text, below := markdown(f.text)+" "+f.bounds, [][]string(nil)
		if inner := f.schema.object(); inner != nil {
			if at, ok := p.places[inner]; ok {
				text += " Fields " + at.from(p.heading) + "."
			} else {
				p.places[inner] = place{p.heading, prefix + f.name}
				below = p.rows(inner, prefix+f.name+f.schema.path())
			}
		}
		if text = oneLine(text); text != "" || below == nil {
			rows = append(rows, []string{strings.Join(names, ", "), text})
		}
		rows = append(rows, below...)
	}
	return rows
}

// groups joins neighbours that share a row: plain fields with the same description.
func groups(fields []field) (all [][]field) {
	for i, f := range fields {
		if i > 0 && alike(fields[i-1], f) {
			all[len(all)-1] = append(all[len(all)-1], f)
		} else {
			all = append(all, []field{f})
		}
	}
	return all
}

func alike(a, b field) bool {
	return a.text == b.text && a.bounds == b.bounds && a.schema.object() == nil && b.schema.object() == nil
}
