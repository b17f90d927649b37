package local

import (
	"context"
	"errors"
	"net"
	"net/netip"
	"syscall"
)

// dialer connects to destinations.
type dialer struct {
	guard  guard
	source netip.Addr
	conns  *conns
}

func (d *dialer) dial(ctx context.Context, network, address string) (net.Conn, error) {
	ctx, cancel := context.WithTimeout(ctx, dialTimeout)
	defer cancel()
	raw, err := d.connect(ctx, network, address)
	if err != nil {
		return nil, err
	}
	if c := d.conns.add(raw, false); c != nil {
		return c, nil
	}
	return nil, net.ErrClosed
}

// connect connects from the source address. Packets from a loopback address cannot leave the host, so such a source applies only to
// destinations that resolve to loopback.
func (d *dialer) connect(ctx context.Context, network, address string) (net.Conn, error) {
	if d.source.IsLoopback() {
		unbound := net.Dialer{ControlContext: d.exceptLoopback}
		if c, err := unbound.DialContext(ctx, network, address); !errors.Is(err, errLoopback) {
			return c, err
		}
	}
	nd := net.Dialer{ControlContext: d.guard.control}
	if d.source.IsValid() {
		nd.LocalAddr = net.TCPAddrFromAddrPort(netip.AddrPortFrom(d.source, 0))
		network = map[bool]string{true: "tcp4", false: "tcp6"}[d.source.Is4()]
	}
	return nd.DialContext(ctx, network, address)
}

var errLoopback = errors.New("the destination is on loopback")

// exceptLoopback is like the guard's hook, but returns errLoopback for a loopback destination.
func (d *dialer) exceptLoopback(ctx context.Context, network, address string, c syscall.RawConn) error {
	if destination, err := netip.ParseAddrPort(address); err == nil && destination.Addr().IsLoopback() {
		return errLoopback
	}
	return d.guard.control(ctx, network, address, c)
}
