package forward

import "net"

// Caught is a connection whose client believes that it has reached a site. A listener returns it to a forward proxy in place of a
// request for a tunnel.
type Caught struct {
	net.Conn
	// Ahead was read from Conn already.
	Ahead []byte
	// Host and Port are the destination. Host is the name that the client has sent, or else the address that it has dialled.
	Host, Port string
	// TLS is set if the client begins TLS, and not HTTP/1.
	TLS bool
}
