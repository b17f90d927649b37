package pool

import (
	"context"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strings"

	"github.com/proxyfleet/fleet/proxy"
)

// A store may alter the spec of a member while it is declared, as a mutating webhook does. A successor would be altered too, so the
// pool judges the member by what it has declared, which it keeps in this annotation.
const alteredAnnotation = "crawl.example.com/altered"

// alteration is the value of alteredAnnotation.
type alteration struct {
	Stored   string `json:"stored"`   // the hash of the altered spec; any later edit voids the annotation
	Declared fields `json:"declared"` // the altered fields as they were declared, nil if absent
}

// fields is a spec as a JSON object, or part of one.
type fields = map[string]any

func fieldsOf(s proxy.Spec) (f fields) {
	text, _ := json.Marshal(s) // strings and numbers always marshal
	_ = json.Unmarshal(text, &f)
	return f
}

func specHash(s proxy.Spec) string {
	text, _ := json.Marshal(s) // strings and numbers always marshal
	return fmt.Sprintf("%.8x", sha256.Sum256(text))
}

// noteAlteration annotates a member that the store has returned with another spec than was declared.
func (c *Controller) noteAlteration(ctx context.Context, stored *proxy.Proxy, declared proxy.Spec) error {
	a, want, got := alteration{specHash(stored.Spec), fields{}}, fieldsOf(declared), fieldsOf(stored.Spec)
	for _, path := range differences(want, got) {
		name, _, _ := strings.Cut(path, ".")
		a.Declared[name] = want[name]
	}
	if len(a.Declared) == 0 {
		return nil
	}
	text, _ := json.Marshal(a) // it comes from JSON
	_, err := proxy.Update(ctx, c.cfg.Members, stored.Key, c.cfg.Members.UpdateMeta, func(p *proxy.Proxy) error {
		if p.Annotations == nil {
			p.Annotations = map[string]string{}
		}
		p.Annotations[alteredAnnotation] = string(text)
		return nil
	})
	return err
}

// newMember returns a record as a member, with its spec as it was declared. It leaves a field that the template has adopted.
func newMember(p *proxy.Proxy, f *facts) member {
	m := member{Proxy: p, stored: &p.Spec}
	text, annotated := p.Annotations[alteredAnnotation]
	var a alteration
	if !annotated || json.Unmarshal([]byte(text), &a) != nil || a.Stored != specHash(p.Spec) {
		return m
	}
	zone := p.Spec.Placement.Zone
	if zones := f.spec.zones(); !slices.Contains(zones, zone) {
		zone = zones[0]
	}
	stored, template := fieldsOf(p.Spec), fieldsOf(f.spec.memberSpec(f.pool.Name, zone))
	maps.DeleteFunc(a.Declared, func(name string, _ any) bool { return reflect.DeepEqual(stored[name], template[name]) })
	declared := maps.Clone(stored)
	maps.Copy(declared, a.Declared)
	record := *p
	record.Spec = proxy.Spec{}
	if spec, err := json.Marshal(declared); err != nil || json.Unmarshal(spec, &record.Spec) != nil {
		return m
	}
	m.Proxy, m.altered = &record, differences(declared, stored)
	return m
}

// differences returns the sorted paths of the fields that differ.
func differences(a, b fields) (paths []string) {
	all := fields{}
	maps.Copy(all, a)
	maps.Copy(all, b)
	for _, name := range slices.Sorted(maps.Keys(all)) {
		innerA, nestedA := a[name].(fields)
		innerB, nestedB := b[name].(fields)
		switch {
		case nestedA || nestedB:
			for _, path := range differences(innerA, innerB) {
				paths = append(paths, name+"."+path)
			}
		case !reflect.DeepEqual(a[name], b[name]):
			paths = append(paths, name)
		}
	}
	return paths
}

// withStoredShape returns a spec for an edit in place, which keeps the member's instance even if its shape was altered.
func (m *member) withStoredShape(s proxy.Spec) proxy.Spec {
	s.Provider = m.stored.Provider
	s.Placement = m.stored.Placement
	s.Port = m.stored.Port
	s.CloudInit, s.Credentials = m.stored.CloudInit, m.stored.Credentials
	return s
}

// alterations names the fields in which a member was altered, or returns "".
func (p *plan) alterations() string {
	for _, m := range p.kept {
		if len(m.altered) > 0 {
			return fmt.Sprintf("%s has differed from the template since it was declared, as after a mutating webhook, in %s", m.Name, strings.Join(m.altered, ", "))
		}
	}
	return ""
}
