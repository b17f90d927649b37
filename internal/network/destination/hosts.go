package destination

import (
	"errors"
	"fmt"
	"net"
	"strings"
)

// Hosts is a set of patterns: a host, a suffix such as *.example.com, which includes example.com, or *.
type Hosts map[string]bool

// ParseHosts reads patterns. The error has all problems, each under the name of the field.
func ParseHosts(field string, patterns []string) (Hosts, error) {
	hosts := Hosts{}
	var problems []error
	for _, given := range patterns {
		pattern := Canonical(given)
		if !IsPattern(pattern) {
			problems = append(problems, fmt.Errorf("%s %.80q: want a host in ASCII without scheme and port, a suffix such as *.example.com, or *", field, given))
		}
		hosts[pattern] = true
	}
	return hosts, errors.Join(problems...)
}

// IsPattern reports whether a text is valid in [Hosts].
func IsPattern(text string) bool {
	name := strings.TrimPrefix(text, "*.")
	return text == "*" || (IsName(name) && name[0] != '.') || net.ParseIP(text) != nil
}

// Has reports whether a pattern matches a host.
func (h Hosts) Has(host string) bool {
	if len(h) == 0 {
		return false
	}
	host = Canonical(host)
	for suffix := host; suffix != ""; _, suffix, _ = strings.Cut(suffix, ".") {
		if h["*."+suffix] {
			return true
		}
	}
	return h[host] || h["*"]
}

// Canonical returns a host in lower case and without a final dot.
func Canonical(host string) string { return strings.ToLower(strings.TrimSuffix(host, ".")) }

// IsName reports whether a host is a name in ASCII.
func IsName(host string) bool {
	const allowed = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_."
	const maxHost = 254 // with the final dot
	return host != "" && len(host) <= maxHost && strings.Trim(host, allowed) == ""
}
