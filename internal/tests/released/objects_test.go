package released

import (
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/proxyfleet/fleet/discovery/client"
)

// objects are the JSON objects of testdata/objects.txt, by name.
type objects map[string][]field

// field is one of a JSON object.
type field struct {
	name     string
	kind     string
	optional bool // omitted if empty
}

func readObjects(t *testing.T) objects {
	t.Helper()
	all, object := objects{}, ""
	for _, row := range rows(t, "objects.txt") {
		if !strings.HasPrefix(row, " ") {
			object = row
			continue
		}
		name, kind := column(row)
		name, optional := strings.CutSuffix(name, "?")
		all[object] = append(all[object], field{name, kind, optional})
	}
	return all
}

// check compares an answer with what a table says of it: the name of an object, as in Grant, and behind each '+' an optional
// field that is there, as in Grant+target.
func (o objects) check(answer string, body []byte) error {
	kind, present := answer, []string(nil)
	if names := strings.Split(answer, "+"); len(names) > 1 {
		kind, present = names[0], names[1:]
	}
	var value any
	if err := json.Unmarshal(body, &value); err != nil {
		return fmt.Errorf("%w: %s", err, body)
	}
	problems := o.compare(kind, value, false)
	object, _ := value.(map[string]any)
	for _, name := range present {
		if _, ok := object[name]; !ok {
			problems = append(problems, errors.New("."+name+" is missing"))
		}
	}
	return errors.Join(problems...)
}

// compare returns how a value differs from what was released: fields may be added, but not be removed or have another type.
func (o objects) compare(kind string, value any, complete bool) []error {
	element, isList := strings.CutPrefix(kind, "[]")
	object, isObject := value.(map[string]any)
	_, named := o[kind]
	switch {
	case isList:
		return o.compareEach(element, value, complete)
	case named && isObject:
		return o.compareFields(kind, object, complete)
	case !named && isKind(kind, value):
		return nil
	}
	return []error{fmt.Errorf(" is %v, not of type %s", value, kind)}
}

func (o objects) compareEach(element string, value any, complete bool) []error {
	list, ok := value.([]any)
	if !ok {
		return []error{fmt.Errorf(" is %v, not a list", value)}
	}
	var problems []error
	for i, one := range list {
		for _, problem := range o.compare(element, one, complete) {
			problems = append(problems, fmt.Errorf("[%d]%w", i, problem))
		}
	}
	return problems
}

func (o objects) compareFields(kind string, object map[string]any, complete bool) []error {
	var problems []error
	for _, f := range o[kind] {
		value, ok := object[f.name]
		if !ok {
			if complete || !f.optional {
				problems = append(problems, errors.New("."+f.name+" is missing"))
			}
			continue
		}
		for _, problem := range o.compare(f.kind, value, complete) {
			problems = append(problems, fmt.Errorf(".%s%w", f.name, problem))
		}
	}
	return problems
}

// isKind reports whether a JSON value is of a type that is no object of the table.
func isKind(kind string, value any) bool {
	switch value := value.(type) {
	case string:
		if kind == "time" {
			_, err := time.Parse(time.RFC3339, value)
			return err == nil
		}
		return kind == "string" || kind == `"`+value+`"`
	case float64:
		return kind == "number"
	case bool:
		return kind == "boolean"
	case map[string]any:
		return kind == "map" && !slices.ContainsFunc(slices.Collect(maps.Values(value)), func(v any) bool { return !isKind("string", v) })
	}
	return false
}

// tryObjects looks for the optional fields that this fleet has no reason to show. What the program prints with -o json are the
// types of package client, so they must have all fields.
func (f *fleet) tryObjects(t *testing.T) {
	for kind, value := range map[string]any{
		"Proxy":        new(client.Proxy),
		"Explanation":  new(client.Explanation),
		"ProviderList": new(client.ProviderList),
		"CooldownList": new(client.CooldownList),
		"ListedLease":  new(client.ListedLease),
		"PoolList":     new(client.PoolList),
		"TargetList":   new(client.TargetList),
		"Traffic":      new(client.Traffic),
		"SweepPlan":    new(client.SweepPlan),
	} {
		fill(reflect.ValueOf(value).Elem())
		text, err := json.Marshal(value)
		if err != nil {
			t.Fatal(err)
		}
		var object any
		if err := json.Unmarshal(text, &object); err != nil {
			t.Fatal(err)
		}
		for _, problem := range f.objects.compare(kind, object, true) {
			t.Errorf("%s%v: a release had this field: keep it as it was, beside a new one", kind, problem)
		}
	}
}

// fill gives every field a value, so that none is left out.
func fill(v reflect.Value) {
	if moment, ok := reflect.TypeAssert[*time.Time](v.Addr()); ok {
		*moment = time.Unix(1, 0)
		return
	}
	switch v.Kind() {
	case reflect.Struct:
		for _, field := range v.Fields() {
			fill(field)
		}
	case reflect.Pointer:
		v.Set(reflect.New(v.Type().Elem()))
		fill(v.Elem())
	case reflect.Slice:
		v.Set(reflect.MakeSlice(v.Type(), 1, 1))
		fill(v.Index(0))
	case reflect.Map:
		key, value := reflect.New(v.Type().Key()).Elem(), reflect.New(v.Type().Elem()).Elem()
		fill(key)
		fill(value)
		v.Set(reflect.MakeMap(v.Type()))
		v.SetMapIndex(key, value)
	case reflect.Float64:
		v.SetFloat(1)
	case reflect.String:
		v.SetString("text")
	case reflect.Bool:
		v.SetBool(true)
	default:
		v.SetInt(1)
	}
}
