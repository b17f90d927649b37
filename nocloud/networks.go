package nocloud

import (
	"net/netip"
	"slices"
)

// These are the networks that Squid refuses. A rule matches a name if any of its addresses matches, so a separate rule for an allowed
// network would also allow the name's other addresses. Allowed networks are subtracted instead. Networks in one list must not overlap,
// because Squid ignores all but the first.

// never returns the networks that are always refused: unspecified, link-local, multicast and metadata addresses.
func never() []netip.Prefix {
	return inEachForm(networks(
		"0.0.0.0/8", "169.254.0.0/16", "224.0.0.0/4", "255.255.255.255/32",
		"100.100.100.200/32", "168.63.129.16/32", "192.0.0.192/32", "fd00:ec2::254/128", "fd20:ce::254/128",
		"::/128", "fe80::/10", "ff00::/8",
	))
}

// internal returns the loopback, private and reserved networks, without those that are allowed.
func internal(allowed []netip.Prefix) []netip.Prefix {
	reserved := without(networks("64:ff9b::/32"), []netip.Prefix{nat64()})
	all := inEachForm(networks(
		"10.0.0.0/8", "100.64.0.0/10", "127.0.0.0/8", "172.16.0.0/12", "192.0.0.0/24", "192.168.0.0/16", "198.18.0.0/15", "240.0.0.0/4",
		"::/96", "100::/8", "200::/7", "400::/6", "800::/5", "1000::/4", "4000::/2", "8000::/1", "2001::/32",
	))
	return without(slices.Concat(all, reserved), inEachForm(allowed))
}

func networks(texts ...string) []netip.Prefix {
	var all []netip.Prefix
	for _, text := range texts {
		all = append(all, netip.MustParsePrefix(text))
	}
	return all
}

// nat64 and sixToFour are the IPv6 networks whose addresses stand for IPv4 addresses: RFC 6052 and RFC 3056.
func nat64() netip.Prefix     { return netip.MustParsePrefix("64:ff9b::/96") }
func sixToFour() netip.Prefix { return netip.MustParsePrefix("2002::/16") }

// inEachForm adds to IPv4 networks the IPv6 networks that stand for them.
func inEachForm(networks []netip.Prefix) []netip.Prefix {
	all := slices.Clone(networks)
	for _, n := range networks {
		if n.Addr().Is4() {
			all = append(all, translated(nat64(), n), translated(sixToFour(), n))
		}
	}
	return all
}

// translated returns the part of an IPv6 network that stands for an IPv4 network.
func translated(outer, inner netip.Prefix) netip.Prefix {
	address, v4 := outer.Addr().As16(), inner.Addr().As4()
	copy(address[outer.Bits()/8:], v4[:])
	return netip.PrefixFrom(netip.AddrFrom16(address), outer.Bits()+inner.Bits())
}

// without subtracts others from networks.
func without(networks, others []netip.Prefix) []netip.Prefix {
	var left []netip.Prefix
	for _, n := range networks {
		var inside []netip.Prefix
		for _, o := range others {
			if o.Overlaps(n) {
				inside = append(inside, o)
			}
		}
		switch {
		case len(inside) == 0:
			left = append(left, n)
		case !slices.ContainsFunc(inside, func(o netip.Prefix) bool { return o.Bits() <= n.Bits() }):
			left = append(left, without(halves(n), inside)...)
		}
	}
	return left
}

// disjoint returns the same addresses as non-overlapping networks.
func disjoint(networks []netip.Prefix) []netip.Prefix {
	var all []netip.Prefix
	for _, n := range networks {
		all = append(all, without([]netip.Prefix{n.Masked()}, all)...)
	}
	return all
}

func halves(n netip.Prefix) []netip.Prefix {
	upper := n.Addr().AsSlice()
	upper[n.Bits()/8] |= 0x80 >> (n.Bits() % 8)
	address, _ := netip.AddrFromSlice(upper)
	return []netip.Prefix{netip.PrefixFrom(n.Addr(), n.Bits()+1), netip.PrefixFrom(address, n.Bits()+1)}
}
