package destination

import (
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strconv"
	"strings"
)

// List is a list of networks, each with one port or all.
type List []entry

type entry struct {
	prefix netip.Prefix
	port   uint16 // 0: all
}

func (e entry) has(where netip.AddrPort) bool {
	return e.prefix.Contains(where.Addr()) && (e.port == 0 || e.port == where.Port())
}

// Has reports whether an entry matches.
func (l List) Has(where netip.AddrPort) bool {
	return slices.ContainsFunc(l, func(e entry) bool { return e.has(where) })
}

// HasPort reports whether an entry matches and names the port explicitly.
func (l List) HasPort(where netip.AddrPort) bool {
	return slices.ContainsFunc(l, func(e entry) bool { return e.port != 0 && e.has(where) })
}

// Overlaps reports whether an entry matches some address of a network, at some port.
func (l List) Overlaps(network netip.Prefix) bool {
	return slices.ContainsFunc(l, func(e entry) bool { return e.prefix.Overlaps(network) })
}

// ParseList reads entries such as 10.1.0.0/16 and 127.0.0.1:8080. The error has all problems, each under the name of the field.
func ParseList(field string, texts []string) (List, error) {
	var list List
	var problems []error
	for i, text := range texts {
		e, err := parseEntry(text)
		if err != nil {
			problems = append(problems, fmt.Errorf("%s[%d]: %w", field, i, err))
		}
		list = append(list, e)
	}
	return list, errors.Join(problems...)
}

// parseEntry reads an address or a prefix, and a port after it if there is one.
func parseEntry(text string) (entry, error) {
	host, port, err := cutPort(text)
	if err != nil {
		return entry{}, err
	}
	var prefix netip.Prefix
	if a, err := netip.ParseAddr(host); err == nil && a.Zone() == "" {
		prefix = netip.PrefixFrom(a, a.BitLen())
	} else if prefix, err = netip.ParsePrefix(host); err != nil {
		return entry{}, fmt.Errorf("%q is neither an address nor a prefix such as 10.1.0.0/16, with or without a port", text)
	}
	first, last := prefix.Masked().Addr(), Last(prefix.Masked())
	switch {
	case prefix != prefix.Masked():
		err = fmt.Errorf("%q is an address with a length: want the prefix %v", text, prefix.Masked())
	case prefix.Addr().Is4In6():
		err = fmt.Errorf("%q: write it as IPv4", text)
	case Forbidden(first) != "" && Forbidden(first) == Forbidden(last):
		err = fmt.Errorf("%q is %s, which is never relayed to", text, Forbidden(first))
	}
	return entry{prefix, port}, err
}

// cutPort splits off an optional port, which is 0 if absent. An IPv6 address with a port needs brackets.
func cutPort(text string) (host string, port uint16, err error) {
	host, digits, found := strings.Cut(text, ":")
	if inner, isBracketed := strings.CutPrefix(text, "["); isBracketed {
		if host, digits, found = strings.Cut(inner, "]:"); !found {
			return "", 0, fmt.Errorf("%q: want a port after the brackets, such as [fd00::1]:443, or no brackets", text)
		}
	} else if strings.Contains(digits, ":") { // IPv6, which has no port without brackets
		return text, 0, nil
	}
	if !found {
		return text, 0, nil
	}
	n, err := strconv.ParseUint(digits, 10, 16)
	if err != nil || n == 0 {
		return "", 0, fmt.Errorf("%q: %q is no port: want 1 to 65535", text, digits)
	}
	return host, uint16(n), nil
}
