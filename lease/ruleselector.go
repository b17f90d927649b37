package lease

import (
	"fmt"
	"maps"
	"strings"

	"github.com/proxyfleet/fleet/lease/internal/index"
)

// parseSelector reads Rule.Selector, and reports whether it is valid. The empty text gives nil.
func parseSelector(text string) (selector map[string]string, ok bool) {
	if text == "" {
		return nil, true
	}
	selector = map[string]string{}
	for pair := range strings.SplitSeq(text, ",") {
		name, value, _ := strings.Cut(pair, "=")
		if name == "" || value == "" || selector[name] != "" || name != strings.TrimSpace(name) {
			return nil, false
		}
		selector[name] = value
	}
	return selector, true
}

// narrow returns the selector of a request together with that of the rule. It changes neither.
func (r *rule) narrow(selector map[string]string) (map[string]string, error) {
	if r.selector == nil {
		return selector, nil
	}
	for name, want := range r.selector {
		if asked, ok := selector[name]; ok && asked != want && (name != index.Country || !strings.EqualFold(asked, want)) {
			return nil, fmt.Errorf("%w: it asks for %s=%.64s, and the rule %s for %[2]s=%[5]s", ErrSelectorConflict, name, asked, r.Name, want)
		}
	}
	both := map[string]string{}
	maps.Copy(both, selector)
	maps.Copy(both, r.selector)
	return both, nil
}

// allows reports whether the rule selects the proxy of a lease, which may have been granted for another target.
func (r *rule) allows(h *held) bool {
	if r.selector == nil {
		return true
	}
	country := (&request{Request: Request{Selector: r.selector}}).countryOn(h.proxy.candidate)
	return h.proxy.node.Matches(r.selector) && (country == "" || country == h.country)
}
