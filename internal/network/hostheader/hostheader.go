// Package hostheader judges the Host of a request to a server on loopback. It resolves no names: a foreign site can point its own
// name at this machine.
package hostheader

import (
	"net"
	"net/netip"
	"slices"
	"strings"
)

// Loopback reports whether hostport is localhost or a loopback address.
func Loopback(hostport string) bool {
	host := hostOf(hostport)
	if strings.EqualFold(host, "localhost") {
		return true
	}
	addr, err := netip.ParseAddr(host)
	return err == nil && addr.IsLoopback()
}

// Allowed reports whether names has the host of hostport, or "*".
func Allowed(names []string, hostport string) bool {
	return slices.ContainsFunc(names, func(name string) bool { return name == "*" || strings.EqualFold(hostOf(name), hostOf(hostport)) })
}

// hostOf removes port and brackets.
func hostOf(hostport string) string {
	if host, _, err := net.SplitHostPort(hostport); err == nil {
		return host
	}
	return strings.TrimSuffix(strings.TrimPrefix(hostport, "["), "]")
}
