package socks5

import (
	"encoding/binary"
	"fmt"
	"io"
	"net/netip"
)

// Login greets a server, and logs in if the server asks for it.
func Login(server io.ReadWriter, user, password string) error {
	if len(user) > maxText || len(password) > maxText {
		return fmt.Errorf("SOCKS5 cannot carry a user name or password of over %d bytes", maxText)
	}
	c := codec{peer: server}
	if user == "" && password == "" {
		c.write(Version, 1, methodNone)
	} else {
		c.write(Version, 2, methodNone, methodPassword)
	}
	c.expect(Version)
	switch c.read(1)[0] {
	case methodNone:
	case methodPassword:
		c.write(appendText(appendText([]byte{loginVersion}, user), password)...)
		if c.read(2)[1] != 0 {
			c.fail(errLogin)
		}
	default:
		c.fail(errLogin)
	}
	return c.err
}

// Connect asks a server for a tunnel, after [Login]. The host is an address, or a name of at most 255 bytes that the server
// resolves. If the server refuses, the error is a [Reply].
func Connect(server io.ReadWriter, host string, port uint16) error {
	request := []byte{Version, commandConnect, 0}
	switch address, err := netip.ParseAddr(host); {
	case err != nil:
		request = appendText(append(request, addressName), host)
	case address.Is4():
		request = append(append(request, addressIPv4), address.AsSlice()...)
	default:
		request = append(append(request, addressIPv6), address.AsSlice()...)
	}
	c := codec{peer: server}
	c.write(binary.BigEndian.AppendUint16(request, port)...)
	if reply, _ := c.readMessage(); Reply(reply) != Succeeded {
		return Reply(reply)
	}
	return c.err
}
