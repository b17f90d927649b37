package local

import (
	"context"
	"fmt"
	"net/netip"
	"syscall"

	"github.com/proxyfleet/fleet/internal/network/destination"
)

// guard decides which addresses the proxies relay to.
type guard struct {
	allowed destination.List
	mail    bool // the ports that take mail are like all others
	offLink bool // the networks of the host's interfaces count as private
	host    *host
	isOwn   func(netip.AddrPort) bool // reports whether one of our listeners is there
}

// refusal is the error for a destination that the guard refuses.
type refusal struct {
	destination netip.Addr
	why         string
}

func (r *refusal) Error() string {
	return fmt.Sprintf("this proxy does not relay to %v: %s", r.destination, r.why)
}

// control is the dialer's hook. It sees the resolved address, so DNS rebinding cannot bypass it.
func (g guard) control(_ context.Context, _, address string, _ syscall.RawConn) error {
	to, err := netip.ParseAddrPort(address)
	if err != nil {
		return err
	}
	return g.check(to)
}

// check returns a refusal unless the destination may be relayed to.
func (g guard) check(to netip.AddrPort) error {
	a := destination.Embedded(to.Addr())
	where := netip.AddrPortFrom(a, to.Port())
	refuse := func(why string) error { return &refusal{to.Addr(), why} }
	switch kind := destination.Forbidden(a); {
	case kind != "":
		return refuse("it is " + kind)
	case g.isOwn(where):
		return refuse("it is a proxy of the same fleet")
	case !g.mail && isMail(where.Port()) && !g.allowed.HasPort(where):
		return refuse(fmt.Sprintf("port %d takes mail, and the provider's configuration does not set allowMailPorts", where.Port()))
	case g.allowed.Has(where):
		return nil
	case destination.IsInternal(a):
		return refuse("it is a loopback, private or reserved address that allowedDestinations does not have for this port")
	}
	return g.checkNearby(to.Addr())
}

// checkNearby returns a refusal for a public address that belongs to the host, or with offLink to a neighbor.
func (g guard) checkNearby(a netip.Addr) error {
	isHost, err := g.host.has(destination.Embedded(a))
	if isHost {
		return &refusal{a, "it is an address of this host that allowedDestinations does not have for this port"}
	}
	if err != nil || !g.offLink {
		return err
	}
	isNeighbor, err := g.host.onLink(a)
	if isNeighbor {
		return &refusal{a, "it is an address in this host's own network that allowedDestinations does not have for this port"}
	}
	return err
}

// isMail reports whether port is an SMTP or mail submission port.
func isMail(port uint16) bool { return port == 25 || port == 465 || port == 587 }
