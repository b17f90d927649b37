package mocknet

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"slices"
	"syscall"
)

// The numbers of RFC 1928 and RFC 1929.
const (
	socksNoLogin, socksLogin, socksNoMethod        = 0, 2, 0xff
	socksAccepted, socksDenied                     = 0, 1
	socksIPv4, socksName, socksIPv6                = 1, 3, 4
	socksConnected, socksUnreachable, socksRefused = 0, 4, 5
)

func (p *Proxy) serveSOCKS(ctx context.Context, conn net.Conn) {
	var site net.Conn
	connect := func(a Admission, address string) (err error) {
		site, err = p.dial(ctx, a, address)
		return err
	}
	if AcceptSOCKS(conn, *p.admit.Load(), connect) {
		defer context.AfterFunc(ctx, func() { _ = site.Close() })()
		Splice(conn, site)
	}
}

// AcceptSOCKS answers the handshake of a SOCKS5 client, and reports whether connect has opened its tunnel. admit may be nil.
// A simulation that answers within the tunnel itself thus saves the connection from the proxy to the site.
func AcceptSOCKS(client io.ReadWriter, admit AdmitFunc, connect func(a Admission, address string) error) bool {
	c := socksClient{client}
	a, ok := c.login(admit)
	if !ok {
		return false
	}
	address, named := c.destination()
	if address == ":0" { // the client has left
		return false
	}
	if a.Answer != nil {
		c.refuse(a.Answer, socksReply(socksUnreachable))
		return false
	}
	err := connect(a, address)
	switch {
	case errors.Is(err, syscall.ECONNREFUSED):
		c.send(socksReply(socksRefused)...)
	case err != nil:
		c.send(socksReply(socksUnreachable)...)
	case named: // the proxy's own address may be a name too, which clients easily forget
		c.send(5, socksConnected, 0, socksName, 1, 'x', 0, 0)
	default:
		c.send(socksReply(socksConnected)...)
	}
	return err == nil
}

func socksReply(code byte) []byte { return []byte{5, code, 0, socksIPv4, 0, 0, 0, 0, 0, 0} }

// socksClient reads zeros after an error, which make a destination that cannot be dialled.
type socksClient struct{ io.ReadWriter }

func (c socksClient) take(n byte) []byte {
	b := make([]byte, n)
	_, _ = io.ReadFull(c, b)
	return b
}

// field reads a length, and that many bytes.
func (c socksClient) field() []byte { return c.take(c.take(1)[0]) }

func (c socksClient) send(b ...byte) { _, _ = c.Write(b) }

// refuse gives an answer, in which a message takes the place of the status.
func (c socksClient) refuse(a *Answer, message []byte) {
	switch {
	case a.Hang:
		_, _ = io.Copy(io.Discard, c)
	case a.Status != 0:
		c.send(message...)
	}
}

// login reports whether it has accepted the client.
func (c socksClient) login(admit AdmitFunc) (a Admission, ok bool) {
	c.take(1) // version
	offered := slices.Contains(c.field(), socksLogin)
	if admit == nil || !offered {
		return c.skipLogin(admit)
	}
	c.send(5, socksLogin)
	c.take(1) // version
	user, password := c.field(), c.field()
	a = admit(string(user), string(password))
	if a.Answer != nil && a.AtLogin {
		c.refuse(a.Answer, []byte{1, socksDenied})
		return a, false
	}
	c.send(1, socksAccepted)
	return a, true
}

func (c socksClient) skipLogin(admit AdmitFunc) (a Admission, ok bool) {
	if admit != nil {
		a = admit("", "")
	}
	if a.Answer != nil && a.AtLogin {
		c.send(5, socksNoMethod)
		return a, false
	}
	c.send(5, socksNoLogin)
	return a, true
}

// destination reads the request, and reports whether its host is a name.
func (c socksClient) destination() (address string, named bool) {
	var host string
	switch c.take(4)[3] {
	case socksIPv4:
		host = net.IP(c.take(net.IPv4len)).String()
	case socksIPv6:
		host = net.IP(c.take(net.IPv6len)).String()
	default:
		host, named = string(c.field()), true
	}
	return net.JoinHostPort(host, fmt.Sprint(binary.BigEndian.Uint16(c.take(2)))), named
}
