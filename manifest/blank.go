package manifest

import (
	"cmp"
	"fmt"
	"maps"
	"regexp"
	"slices"

	"github.com/proxyfleet/fleet/proxy"
	"github.com/proxyfleet/fleet/secret"
)

// blank is a value of a Secret that YAML read as empty although the document has no empty quotes there.
type blank struct {
	at    place
	field string
	// lost reports whether the document has text there, which YAML took for a tag, an anchor or a comment.
	lost bool
}

// blanks returns the blank values of a Secret by key. body is the text of its document.
func blanks(at place, body []byte, object map[string]any, data map[string]secret.Text) map[string]blank {
	found := map[string]blank{}
	for _, field := range []string{"data", "stringData"} {
		values, _ := object[field].(map[string]any)
		for key, value := range values {
			if value != nil && value != "" || !data[key].IsZero() {
				continue
			}
			if lost := isLost(body, key); lost || value == nil {
				found[key] = blank{at, join(field, key), lost}
			}
		}
	}
	return found
}

// isLost reports whether a key is followed by text that YAML does not take for a value. The parsed value does not show that.
func isLost(body []byte, key string) bool {
	return regexp.MustCompile(`(?m)^([^#\n]*[\s{,"'])?` + regexp.QuoteMeta(key) + `["']?[ \t]*:[ \t]+(!|&|#\S)`).Match(body)
}

// use is a value of a Secret that a proxy uses.
type use struct {
	secret, key string
	// required reports whether the value must not be empty. A Managed proxy with an empty password would be open; an External
	// one may need none.
	required bool
}

func usesOf(s proxy.Spec) []use {
	var all []use
	if s.CloudInit != nil && s.CloudInit.SecretRef != nil {
		all = append(all, use{s.CloudInit.SecretRef.Name, s.CloudInit.SecretRef.Key, false})
	}
	if s.Credentials != nil {
		ref, required := s.Credentials.SecretRef, s.Mode != proxy.External
		all = append(all, use{ref.Name, cmp.Or(ref.UsernameKey, "username"), required}, use{ref.Name, cmp.Or(ref.PasswordKey, "password"), required})
	}
	return all
}

// refuseBlanks refuses the blank values that a proxy needs, or that have lost their text.
func (b *builder) refuseBlanks() {
	refused := map[blank]bool{}
	check := func(kind string, k proxy.Key, spec proxy.Spec) {
		for _, u := range usesOf(spec) {
			v, found := b.blanks[proxy.Key{Namespace: k.Namespace, Name: u.secret}][u.key]
			if !found || refused[v] || !v.lost && !u.required {
				continue
			}
			refused[v] = true
			b.problems.add(v.at, &proxy.FieldError{Field: v.field, Problem: fmt.Sprintf("is read as empty, and %s %v uses it: put the value in quotes; "+
				"without them YAML takes ~ and null for no value, and what begins with !, & or # for a tag, an anchor or a comment", kind, k)})
		}
	}
	for _, k := range slices.SortedFunc(maps.Keys(b.set.Proxies), proxy.Key.Compare) {
		check("Proxy", k, b.set.Proxies[k].Spec)
	}
	for _, k := range slices.SortedFunc(maps.Keys(b.set.Pools), proxy.Key.Compare) {
		check("ProxyPool", k, b.set.Pools[k].Template)
	}
}
