// Package socks5 has the server's side of the CONNECT command of SOCKS5 (RFC 1928), with the login of RFC 1929.
//
// The functions read no byte beyond their messages. Callers set the deadlines.
package socks5

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"strconv"
)

// Version is the first byte that a client sends.
const Version = 5

const (
	methodNone     = 0
	methodPassword = 2
	methodRefused  = 0xff
	loginVersion   = 1
	commandConnect = 1
	addressIPv4    = 1
	addressName    = 3
	addressIPv6    = 4
)

// Reply is the answer of a server to a request. As an error, it is any but [Succeeded].
type Reply byte

// The replies that the gateway sends.
const (
	Succeeded          Reply = 0
	GeneralFailure     Reply = 1
	NotAllowed         Reply = 2
	HostUnreachable    Reply = 4
	TimedOut           Reply = 6
	UnsupportedCommand Reply = 7
	UnsupportedAddress Reply = 8
)

// Error names the reply by its number.
func (r Reply) Error() string { return fmt.Sprintf("SOCKS5 reply %d", byte(r)) }

// Message returns the reply as it is sent. It reveals no address of the server.
func (r Reply) Message() []byte { return []byte{Version, byte(r), 0, addressIPv4, 0, 0, 0, 0, 0, 0} }

var (
	errLogin   = errors.New("the SOCKS5 login was refused")
	errVersion = errors.New("the peer does not speak SOCKS5")
)

// codec reads and writes the parts of messages. After the first error it writes nothing and reads zeros.
type codec struct {
	peer io.ReadWriter
	err  error
}

func (c *codec) fail(err error) {
	if c.err == nil {
		c.err = err
	}
}

func (c *codec) write(message ...byte) {
	if c.err == nil {
		_, c.err = c.peer.Write(message)
	}
}

func (c *codec) read(n int) []byte {
	b := make([]byte, n)
	if c.err == nil {
		_, c.err = io.ReadFull(c.peer, b)
	}
	return b
}

func (c *codec) expect(version byte) {
	if c.read(1)[0] != version {
		c.fail(errVersion)
	}
}

func (c *codec) readText() []byte { return c.read(int(c.read(1)[0])) }

// readMessage reads a request.
func (c *codec) readMessage() (code byte, address string) {
	c.expect(Version)
	head := c.read(3) // command, reserved, type of address
	var host string
	switch head[2] {
	case addressIPv4:
		host = net.IP(c.read(net.IPv4len)).String()
	case addressIPv6:
		host = net.IP(c.read(net.IPv6len)).String()
	case addressName:
		host = string(c.readText())
	default:
		c.fail(UnsupportedAddress)
	}
	return head[0], net.JoinHostPort(host, strconv.Itoa(int(binary.BigEndian.Uint16(c.read(2)))))
}
