package destination

import (
	"errors"
	"fmt"
	"net/netip"
	"strings"
)

// Set is a set of hosts with all their ports, by name or by address.
type Set struct {
	// Names are hosts and suffixes such as *.example.com, in canonical form.
	Names []string
	// Networks are the prefixes, and the addresses as prefixes of full length.
	Networks []netip.Prefix
}

// ParseSet reads names, suffixes, addresses and prefixes. The error has all problems, each under the name of the field.
func ParseSet(field string, texts []string) (Set, error) {
	var s Set
	var problems []error
	for _, text := range texts {
		if !s.add(Canonical(strings.TrimSpace(text))) {
			problems = append(problems, fmt.Errorf(
				"%s %.80q: want a host in ASCII without scheme and port, a suffix such as *.example.com, or a prefix such as 10.1.0.0/16", field, text))
		}
	}
	return s, errors.Join(problems...)
}

// add reports whether a text is valid.
func (s *Set) add(text string) bool {
	if a, err := netip.ParseAddr(text); err == nil && a.Zone() == "" {
		text = netip.PrefixFrom(a.Unmap(), a.Unmap().BitLen()).String()
	}
	if p, err := netip.ParsePrefix(text); err == nil {
		s.Networks = append(s.Networks, p)
		return p == p.Masked() && !p.Addr().Is4In6()
	}
	s.Names = append(s.Names, text)
	name := strings.TrimPrefix(text, "*.")
	return IsName(name) && name[0] != '.'
}
