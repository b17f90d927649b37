package gateway_test

import (
	"bufio"
	"io"
	"net"
	"net/textproto"
	"strings"
	"testing"

	"github.com/proxyfleet/fleet/gateway"
	"github.com/proxyfleet/fleet/gateway/internal/socks5"
	"github.com/proxyfleet/fleet/internal/testbed/rfc9110"
	"github.com/proxyfleet/fleet/lease"
)

func TestRFC9110(t *testing.T) {
	for scheme, accept := range map[string]acceptFunc{"http": acceptHTTP, "socks5": acceptSOCKS} {
		t.Run(scheme, func(t *testing.T) {
			f := overTCP(t, func(c *gateway.Config) { c.Tokens, c.AllowedDestinations = nil, []string{"127.0.0.1"} })
			l := f.listen()
			defer l.Close()
			go func() {
				for c, err := l.Accept(); err == nil; c, err = l.Accept() {
					go relayVerbatim(c, accept)
				}
			}()
			f.declare("a", l.Addr().String(), func(c *lease.Candidate) { c.Endpoint.Scheme = scheme })
			rfc9110.Test(t, f.address)
			f.equal("reports", &f.store.Faults, "")
		})
	}
}

// acceptFunc is the handshake of a proxy. It returns the address of the site, and the bytes for it.
type acceptFunc func(net.Conn) (site string, rest io.Reader)

// relayVerbatim is a proxy that corrects nothing, so that the site sees what the gateway has sent.
func relayVerbatim(c net.Conn, accept acceptFunc) {
	defer c.Close()
	address, rest := accept(c)
	if !strings.HasPrefix(address, "127.0.0.1:") {
		return
	}
	site, err := net.Dial("tcp", address)
	if err != nil {
		return
	}
	defer site.Close()
	go func() {
		io.Copy(site, rest)
		site.(*net.TCPConn).CloseWrite()
	}()
	io.Copy(c, site)
}

// acceptHTTP requires the absolute form, and confirms a tunnel with framing headers that the gateway must ignore.
func acceptHTTP(c net.Conn) (string, io.Reader) {
	in := bufio.NewReader(c)
	line, _ := in.ReadString('\n')
	if strings.HasPrefix(line, "CONNECT ") {
		textproto.NewReader(in).ReadMIMEHeader()
		io.WriteString(c, "HTTP/1.1 200 OK\r\nContent-Length: x\r\nTransfer-Encoding: gzip, chunked\r\n\r\n")
		return strings.Fields(line)[1], in
	}
	method, rest, _ := strings.Cut(line, " http://")
	site, rest, _ := strings.Cut(rest, "/")
	return site, io.MultiReader(strings.NewReader(method+" /"+rest), in)
}

func acceptSOCKS(c net.Conn) (string, io.Reader) {
	site, _ := socks5.Accept(c, func(_, _ string) bool { return true })
	c.Write(socks5.Succeeded.Message())
	return site, c
}
