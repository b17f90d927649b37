package released

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	"sigs.k8s.io/yaml"
)

// tryCRDs compares the definitions of the objects in a cluster. What is missing there is dropped from stored objects.
func (f *fleet) tryCRDs(t *testing.T) {
	var now []string
	for text := range strings.SplitSeq(f.call(t, nil, []string{"crds"}).stdout, "\n---\n") {
		var d definition
		if err := yaml.Unmarshal([]byte(text), &d); err != nil {
			t.Fatal(err)
		}
		now = append(now, d.rows()...)
	}
	for _, row := range rows(t, "crds.txt") {
		if row = strings.Join(strings.Fields(row), " "); !slices.Contains(now, row) {
			t.Errorf("proxyfleet crds does not have %q, as in a release: keep it, and add a field where another is better", row)
		}
	}
}

// definition is what is compared of a CustomResourceDefinition.
type definition struct {
	Spec struct {
		Group, Scope string
		Names        struct {
			Kind, Plural, Singular string
			ShortNames, Categories []string
		}
		Versions []struct {
			Name                     string
			AdditionalPrinterColumns []struct{ Name string }
			SelectableFields         []struct{ JSONPath string }
			Schema                   struct{ OpenAPIV3Schema schema }
		}
	}
}

// schema is that of one field.
type schema struct {
	Type                 string
	Properties           map[string]schema
	Items                *schema
	AdditionalProperties *schema
}

// rows returns a definition as testdata/crds.txt has it.
func (d definition) rows() []string {
	names := d.Spec.Names
	all := []string{"group " + d.Spec.Group, "scope " + d.Spec.Scope, "plural " + names.Plural, "singular " + names.Singular}
	for _, name := range names.ShortNames {
		all = append(all, "shortName "+name)
	}
	for _, name := range names.Categories {
		all = append(all, "category "+name)
	}
	for _, version := range d.Spec.Versions {
		all = append(all, "version "+version.Name)
		for _, column := range version.AdditionalPrinterColumns {
			all = append(all, "column "+strings.ReplaceAll(column.Name, " ", ""))
		}
		for _, field := range version.SelectableFields {
			all = append(all, "selectable "+field.JSONPath)
		}
		all = append(all, version.Schema.OpenAPIV3Schema.rows("")...)
	}
	for i := range all {
		all[i] = names.Kind + " " + all[i]
	}
	return all
}

// rows returns the field at a path, and all below it.
func (s schema) rows(path string) []string {
	all := []string{fmt.Sprintf("%s %s", path, s.Type)}
	for _, name := range slices.Sorted(maps.Keys(s.Properties)) {
		all = append(all, s.Properties[name].rows(strings.TrimPrefix(path+"."+name, "."))...)
	}
	if s.Items != nil {
		all = append(all, s.Items.rows(path+"[]")...)
	}
	if s.AdditionalProperties != nil {
		all = append(all, s.AdditionalProperties.rows(path+".*")...)
	}
	return all
}
