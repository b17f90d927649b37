package local

import (
	"encoding/json"
	"errors"
	"net/netip"
	"strings"
	"testing"

	"github.com/proxyfleet/fleet/internal/network/destination"
	"github.com/proxyfleet/fleet/provider"
)

func TestGuard(t *testing.T) {
	all := []string{"0.0.0.0/0", "::/0"}
	for _, c := range []struct {
		name        string
		destination string
		allowed     []string
		want        string // part of the refusal, or "" for none
	}{
		{"public", "93.184.216.34:443", nil, ""},
		{"public IPv6", "[2606:2800:220:1::1]:443", nil, ""},
		{"another port", "93.184.216.34:1", nil, ""},

		{"unspecified", "0.0.0.0:80", all, "unspecified"},
		{"this network", "0.1.2.3:80", all, "unspecified"},
		{"unspecified IPv6", "[::]:80", all, "unspecified"},
		{"link-local", "169.254.1.1:80", all, "link-local"},
		{"metadata", "169.254.169.254:80", all, "link-local"},
		{"metadata, mapped", "[::ffff:169.254.169.254]:80", all, "link-local"},
		{"metadata, NAT64", "[64:ff9b::a9fe:a9fe]:80", all, "link-local"},
		{"metadata, 6to4", "[2002:a9fe:a9fe::1]:80", all, "link-local"},
		{"link-local IPv6", "[fe80::1]:80", all, "link-local"},
		{"link-local IPv6 with a zone", "[fe80::1%eth0]:80", all, "link-local"},
		{"metadata of Amazon, IPv6", "[fd00:ec2::254]:80", all, "metadata"},
		{"metadata of Google, IPv6", "[fd20:ce::254]:80", all, "metadata"},
		{"metadata of Alibaba", "100.100.100.200:80", all, "metadata"},
		{"metadata of Azure", "168.63.129.16:80", nil, "metadata"},
		{"metadata of Oracle", "192.0.0.192:80", all, "metadata"},
		{"multicast", "224.0.0.251:5353", all, "multicast"},
		{"multicast IPv6", "[ff02::fb]:5353", all, "multicast"},
		{"broadcast", "255.255.255.255:9", all, "broadcast"},

		{"loopback", "127.0.0.1:80", nil, "allowedDestinations"},
		{"loopback elsewhere", "127.9.9.9:80", nil, "allowedDestinations"},
		{"loopback IPv6", "[::1]:80", nil, "allowedDestinations"},
		{"loopback, mapped", "[::ffff:127.0.0.1]:80", nil, "allowedDestinations"},
		{"loopback, NAT64", "[64:ff9b::7f00:1]:80", nil, "allowedDestinations"},
		{"loopback, compatible", "[::127.0.0.1]:80", nil, "allowedDestinations"},
		{"private 10", "10.1.2.3:80", nil, "allowedDestinations"},
		{"private 172", "172.31.255.255:80", nil, "allowedDestinations"},
		{"private 192", "192.168.0.1:80", nil, "allowedDestinations"},
		{"private, 6to4", "[2002:c0a8:1::]:80", nil, "allowedDestinations"},
		{"carrier-grade NAT", "100.64.0.1:80", nil, "allowedDestinations"},
		{"benchmarks", "198.19.0.1:80", nil, "allowedDestinations"},
		{"future use", "240.0.0.1:80", nil, "allowedDestinations"},
		{"unique local", "[fd12:3456::1]:80", nil, "allowedDestinations"},
		{"site-local", "[fec0::1]:80", nil, "allowedDestinations"},
		{"local NAT64", "[64:ff9b:1::a00:1]:80", nil, "allowedDestinations"},
		{"Teredo", "[2001:0:5ef5:79fd::1]:80", nil, "allowedDestinations"},

		{"just outside 172", "172.32.0.1:80", nil, ""},
		{"just outside NAT", "100.128.0.1:80", nil, ""},
		{"public, mapped", "[::ffff:93.184.216.34]:80", nil, ""},
		{"public, NAT64", "[64:ff9b::5db8:d822]:80", nil, ""},

		{"allowed loopback", "127.0.0.1:80", []string{"127.0.0.1"}, ""},
		{"allowed loopback, mapped", "[::ffff:127.0.0.1]:80", []string{"127.0.0.1"}, ""},
		{"the neighbour of what is allowed", "127.0.0.2:80", []string{"127.0.0.1"}, "allowedDestinations"},
		{"allowed network", "10.1.2.3:80", []string{"10.1.0.0/16"}, ""},
		{"another network", "10.2.2.3:80", []string{"10.1.0.0/16"}, "allowedDestinations"},
		{"allowed IPv6", "[fd12:3456::1]:80", []string{"fd12:3456::/32"}, ""},

		{"allowed port", "127.0.0.1:8080", []string{"127.0.0.1:8080"}, ""},
		{"allowed port, mapped", "[::ffff:127.0.0.1]:8080", []string{"127.0.0.1:8080"}, ""},
		{"beside the allowed port", "127.0.0.1:8090", []string{"127.0.0.1:8080"}, "for this port"},
		{"allowed port of another address", "127.0.0.2:8080", []string{"127.0.0.1:8080"}, "for this port"},
		{"one of several", "127.0.0.1:8443", []string{"127.0.0.1:8080", "127.0.0.1:8443"}, ""},
		{"allowed port of a network", "10.1.2.3:443", []string{"10.1.0.0/16:443"}, ""},
		{"another port of that network", "10.1.2.3:80", []string{"10.1.0.0/16:443"}, "for this port"},
		{"allowed port, IPv6", "[fd12:3456::1]:443", []string{"[fd12:3456::1]:443"}, ""},
		{"another port, IPv6", "[fd12:3456::1]:80", []string{"[fd12:3456::1]:443"}, "for this port"},
		{"allowed port of an IPv6 network", "[fd12:3456::1]:443", []string{"[fd12:3456::/32]:443"}, ""},
		{"a port, and the rest by another entry", "127.0.0.1:22", []string{"127.0.0.1:8080", "127.0.0.0/8"}, ""},
		{"a port takes no other destination away", "93.184.216.34:80", []string{"127.0.0.1:8080"}, ""},
		{"address of the host", "203.0.113.1:9100", nil, "address of this host"},
		{"address of the host, mapped", "[::ffff:203.0.113.1]:9100", nil, "address of this host"},
		{"address of the host, NAT64", "[64:ff9b::cb00:7101]:9100", nil, "address of this host"},
		{"address of the host, IPv6", "[2001:db8::1]:9100", nil, "address of this host"},
		{"address of the host, IPv6 with a zone", "[2001:db8::1%eth0]:9100", nil, "address of this host"},
		{"address of the host, 6to4", "[2002:cb00:7103::1]:9100", nil, "address of this host"},
		{"where a proxy may listen", "203.0.113.10:22", nil, "address of this host"},
		{"where connections leave from", "203.0.113.20:22", nil, "address of this host"},
		{"where connections leave from, IPv6", "[2001:db8::20]:22", nil, "address of this host"},
		{"allowed port of the host", "203.0.113.1:443", []string{"203.0.113.1:443"}, ""},
		{"beside the allowed port of the host", "203.0.113.1:9100", []string{"203.0.113.1:443"}, "for this port"},
		{"the neighbour of the host", "203.0.113.2:9100", nil, ""},

		{"mail", "93.184.216.34:25", nil, "port 25 takes mail"},
		{"mail over TLS", "[2606:2800:220:1::1]:465", nil, "port 465 takes mail"},
		{"mail of clients", "93.184.216.34:587", nil, "port 587 takes mail"},
		{"mail of an allowed network", "10.1.2.3:25", []string{"10.1.0.0/16"}, "port 25 takes mail"},
		{"allowed port for mail", "10.1.2.3:25", []string{"10.1.0.0/16:25"}, ""},

		{"our own listener at an allowed port", "127.0.0.10:3128", []string{"127.0.0.10:3128"}, "proxy of the same fleet"},

		{"our own listener", "127.0.0.10:3128", []string{"127.0.0.0/8"}, "proxy of the same fleet"},
		{"our own listener, mapped", "[::ffff:127.0.0.10]:3128", []string{"127.0.0.0/8"}, "proxy of the same fleet"},
		{"beside our own listener", "127.0.0.10:3129", []string{"127.0.0.0/8"}, ""},
	} {
		h := &host{
			pool:       pool{listen: addresses("203.0.113.10"), source: addresses("203.0.113.20", "2001:db8::20")},
			interfaces: interfacesWith("203.0.113.1/24", "2001:db8::1/64", "2002:cb00:7103::1/64"),
		}
		t.Run(c.name, func(t *testing.T) {
			allowed, err := destination.ParseList("allowed", c.allowed)
			if err != nil {
				t.Fatal(err)
			}
			g := guard{allowed: allowed, host: h, isOwn: func(a netip.AddrPort) bool { return a == netip.MustParseAddrPort("127.0.0.10:3128") }}
			err = g.control(t.Context(), "tcp", c.destination, nil)
			if c.want == "" && err == nil {
				return
			}
			if _, ok := errors.AsType[*refusal](err); !ok || c.want == "" || !strings.Contains(err.Error(), c.want) {
				t.Errorf("check(%s) = %v, want %q", c.destination, err, c.want)
			}
		})
	}
}

func TestGuardOffLink(t *testing.T) {
	allowed, err := destination.ParseList("allowed", []string{"203.0.113.9:443"})
	if err != nil {
		t.Fatal(err)
	}
	h := &host{interfaces: interfacesWith("203.0.113.1/25", "198.51.100.1/32", "2001:db8:1::1/64", "2001:db8:2::1/128", "2002:c000:201::1/64")}
	g := guard{allowed: allowed, offLink: true, host: h, isOwn: func(netip.AddrPort) bool { return false }}
	for to, refused := range map[string]bool{
		"203.0.113.2:80": true, "[::ffff:203.0.113.2]:80": true, "[64:ff9b::cb00:7102]:80": true, "203.0.113.9:80": true,
		"[2001:db8:1::2]:80": true, "[2001:db8:1::2%eth0]:80": true, "[2001:db8:2::2]:80": true, "[2002:c000:201::2]:80": true,
		"203.0.113.9:443": false, "203.0.113.128:80": false, "198.51.100.2:80": false, "[2001:db8:1:1::2]:80": false,
	} {
		if err := g.check(netip.MustParseAddrPort(to)); (err != nil) != refused {
			t.Errorf("check(%s) = %v", to, err)
		}
	}
}

func interfacesWith(list ...string) func() ([]netip.Prefix, error) {
	return func() (all []netip.Prefix, _ error) {
		for _, text := range list {
			all = append(all, netip.MustParsePrefix(text))
		}
		return all, nil
	}
}

func addresses(list ...string) []netip.Addr {
	var all []netip.Addr
	for _, text := range list {
		all = append(all, netip.MustParseAddr(text))
	}
	return all
}

// The test calls the configured guard directly, because a broken one would let real requests out.
func TestGuardOfAConfiguration(t *testing.T) {
	const config = `{"addresses": ["127.0.78.1"], "sourceAddresses": ["203.0.113.1"], "allowedDestinations": ["10.1.0.0/16"]`
	for _, c := range []struct{ name, config, destination, want string }{
		{"where connections leave from", config + "}", "203.0.113.1:9100", "address of this host"},
		{"allowed", config + "}", "10.1.0.1:80", ""},
		{"private", config + "}", "10.2.0.1:80", "allowedDestinations"},
		{"mail", config + "}", "93.184.216.34:25", "allowMailPorts"},
		{"mail that is allowed", config + `, "allowMailPorts": true}`, "93.184.216.34:25", ""},
	} {
		t.Run(c.name, func(t *testing.T) {
			p, err := New(provider.Environment{Fleet: "lab", StateDir: t.TempDir()}, json.RawMessage(c.config))
			if err != nil {
				t.Fatal(err)
			}
			err = p.(*listeners).guard().control(t.Context(), "tcp", c.destination, nil)
			if (err == nil) != (c.want == "") || err != nil && !strings.Contains(err.Error(), c.want) {
				t.Errorf("%s: %v, want %q", c.destination, err, c.want)
			}
		})
	}
}

// While the host's addresses are unknown, only allowed destinations are reached.
func TestGuardOfUnknownHost(t *testing.T) {
	loopback, _ := destination.ParseList("allowed", []string{"127.0.0.0/8"})
	unknown := errors.New("planted")
	g := guard{
		allowed: loopback,
		host:    &host{interfaces: func() ([]netip.Prefix, error) { return nil, unknown }},
		isOwn:   func(netip.AddrPort) bool { return false },
	}
	for destination, want := range map[string]error{"93.184.216.34:443": unknown, "127.0.0.1:80": nil} {
		if err := g.check(netip.MustParseAddrPort(destination)); !errors.Is(err, want) {
			t.Errorf("check(%s) = %v, want %v", destination, err, want)
		}
	}
}
