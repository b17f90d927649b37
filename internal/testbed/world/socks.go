package world

import (
	"context"
	"encoding/binary"
	"fmt"
	"io"
	"net"
	"slices"
)

// The numbers of RFC 1928.
const (
	socksNoLogin, socksLogin         = 0, 2
	socksIPv4, socksIPv6             = 1, 4
	socksConnected, socksUnreachable = 0, 4
)

func (p *Proxy) serveSOCKS(ctx context.Context) {
	for c, err := p.listener.Accept(); err == nil; c, err = p.listener.Accept() {
		go p.tunnelSOCKS(ctx, socksClient{c})
	}
}

func (p *Proxy) tunnelSOCKS(ctx context.Context, c socksClient) {
	defer c.Close()
	c.login(func(string, string) bool { return true })
	p.connectSOCKS(ctx, c)
}

func (p *Proxy) connectSOCKS(ctx context.Context, c socksClient) {
	site, err := p.dial(ctx, "tcp", c.destination())
	if err != nil {
		c.reply(socksUnreachable)
		return
	}
	defer site.Close()
	c.reply(socksConnected)
	relay(c, c, site)
}

// socksClient reads zeros after an error, which make a destination that cannot be dialled.
type socksClient struct{ net.Conn }

func (c socksClient) take(n byte) []byte {
	b := make([]byte, n)
	_, _ = io.ReadFull(c, b)
	return b
}

// field reads a length, and that many bytes.
func (c socksClient) field() []byte { return c.take(c.take(1)[0]) }

func (c socksClient) send(b ...byte) { _, _ = c.Write(b) }

func (c socksClient) reply(code byte) { c.send(5, code, 0, socksIPv4, 0, 0, 0, 0, 0, 0) }

// login reports whether it has accepted the client.
func (c socksClient) login(accepts func(user, password string) bool) bool {
	c.take(1) // version
	if !slices.Contains(c.field(), socksLogin) {
		c.send(5, socksNoLogin)
		return accepts("", "")
	}
	c.send(5, socksLogin)
	c.take(1) // version
	if user := string(c.field()); !accepts(user, string(c.field())) {
		c.send(1, 1)
		return false
	}
	c.send(1, 0)
	return true
}

func (c socksClient) destination() string {
	var host string
	switch c.take(4)[3] {
	case socksIPv4:
		host = net.IP(c.take(net.IPv4len)).String()
	case socksIPv6:
		host = net.IP(c.take(net.IPv6len)).String()
	default:
		host = string(c.field())
	}
	return net.JoinHostPort(host, fmt.Sprint(binary.BigEndian.Uint16(c.take(2))))
}
