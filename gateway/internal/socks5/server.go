package socks5

import (
	"errors"
	"io"
	"slices"
)

// Accept reads the login and the request of a client, and returns the requested host:port. The caller then sends a [Reply]. After
// an error the client has had its answer.
//
// admit reports whether a login is valid. It gets empty texts if the client offers none.
func Accept(client io.ReadWriter, admit func(user, password string) bool) (string, error) {
	c := codec{peer: client}
	c.acceptLogin(admit)
	command, address := c.readMessage()
	if command != commandConnect {
		c.fail(UnsupportedCommand)
	}
	if reply, ok := errors.AsType[Reply](c.err); ok {
		_, _ = client.Write(reply.Message())
	}
	return address, c.err
}

func (c *codec) acceptLogin(admit func(user, password string) bool) {
	c.expect(Version)
	switch methods := c.readText(); {
	case slices.Contains(methods, methodPassword):
		c.write(Version, methodPassword)
		c.expect(loginVersion)
		if user, password := c.readText(), c.readText(); admit(string(user), string(password)) {
			c.write(loginVersion, 0)
			return
		}
		c.write(loginVersion, 1)
	case slices.Contains(methods, methodNone) && admit("", ""):
		c.write(Version, methodNone)
		return
	default:
		c.write(Version, methodRefused)
	}
	c.fail(errLogin)
}
