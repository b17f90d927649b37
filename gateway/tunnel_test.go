package gateway_test

import (
	"bufio"
	"context"
	"crypto/tls"
	"fmt"
	"io"
	"net"
	"net/http"
	"runtime"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"golang.org/x/net/proxy"

	"github.com/proxyfleet/fleet/gateway"
	"github.com/proxyfleet/fleet/lease"
	"github.com/proxyfleet/fleet/secret"
)

func TestEarlyBytesAndHalfClose(t *testing.T) {
	f := overTCP(t)
	f.working("a")
	early := strings.Repeat("0123456789", 1000)
	for name, c := range map[string]*conn{"new connection": f.open(), "after a plain request": f.ask("", get)} {
		io.WriteString(c, head("", "CONNECT shop.test:7")+early)
		c.Conn.(*net.TCPConn).CloseWrite()
		_, got, _ := strings.Cut(c.rest(), "\r\n\r\n")
		f.equal(name, got, "hi "+early+" bye")
	}
	f.equal("requests to proxies", &f.seen, "a GET shop.test, a CONNECT shop.test:7, a CONNECT shop.test:7")
}

func TestRefusedConnectCloses(t *testing.T) {
	virtual(t, func(f *fixture) {
		f.working("a")
		c := f.open().send(head("name=z", connect) + head("", get))
		f.equal("answer", c, 503)
		f.equal("further answers", c.rest(), "")
		f.equal("requests to proxies", &f.seen, "")
	})
}

func TestIdleTunnelEnds(t *testing.T) {
	virtual(t, func(f *fixture) {
		f.working("a")
		f.equal("time", took(func() { f.ask("", connect).rest() }).Round(time.Minute), "5m0s")
		f.equal("open leases", f.openLeases(), 0)
	})
}

// spliced records whether it has been given a socket to copy from.
type spliced struct {
	*net.TCPConn
	fromSocket *atomic.Bool
}

func (s spliced) ReadFrom(r io.Reader) (int64, error) {
	if limited, ok := r.(*io.LimitedReader); ok {
		r = limited.R
	}
	_, ok := r.(syscall.Conn)
	s.fromSocket.Store(ok)
	return s.TCPConn.ReadFrom(r)
}

func TestKernelCopies(t *testing.T) {
	if runtime.GOOS != "linux" {
		t.Skip("only Linux copies between sockets in the kernel")
	}
	var fromSocket atomic.Bool
	f := overTCP(t, func(c *gateway.Config) {
		c.DialContext = func(_ context.Context, network, address string) (net.Conn, error) {
			return spliced{must(net.Dial(network, address)).(*net.TCPConn), &fromSocket}, nil
		}
	})
	f.proxy("a", func(w http.ResponseWriter, _ *http.Request) {
		c, _, _ := http.NewResponseController(w).Hijack()
		defer c.Close()
		io.WriteString(c, "HTTP/1.1 200 OK\r\n\r\n")
		n, _ := io.CopyN(io.Discard, c, 1<<20) // an earlier answer would end the copy in the kernel
		fmt.Fprint(c, n)
	})
	c := f.ask("", connect)
	go c.Write(make([]byte, 1<<20))
	f.equal("bytes at the site", c.rest(), 1<<20)
	f.equal("copied from socket to socket", fromSocket.Load(), true)
}

func TestSOCKSClients(t *testing.T) {
	f := overTCP(t)
	f.working("a", "b")
	fetch := func(auth *proxy.Auth, address string) string {
		c, err := must(proxy.SOCKS5("tcp", f.address, auth, nil)).Dial("tcp", address)
		if err != nil {
			return "refused"
		}
		defer c.Close()
		return (&conn{Conn: c, in: bufio.NewReader(c)}).send(head("", "GET /")).body
	}
	valid := &proxy.Auth{User: "name=b,session=s", Password: token}
	f.equal("page", fetch(valid, "shop.test:80"), "b")
	f.contains(fetch(valid, "proxyfleet.invalid:80"), "default/b")
	for _, auth := range []*proxy.Auth{nil, {User: "x", Password: "wrong"}, {User: "wait=x", Password: token}, {User: "name=z", Password: token}} {
		f.equal(fmt.Sprint(auth), fetch(auth, "shop.test:80"), "refused")
	}
	for _, address := range []string{f.address, "shop.test\r\nx:80"} {
		f.equal(address, fetch(valid, address), "refused")
	}
	c := f.open()
	io.WriteString(c, "\x05\x01\x02"+"\x01\x01x\x06"+token+"\x05\x02\x00\x03\x09shop.test\x00\x50")
	f.equal("answers to BIND", []byte(c.rest()[:6]), []byte{5, 2, 1, 0, 5, 7})
	f.equal("requests to proxies", &f.seen, "b CONNECT shop.test:80")
}

// A second gateway plays the proxy, since it speaks every scheme.
func TestSchemesOfProxies(t *testing.T) {
	config, roots, _ := certificate(t)
	for _, scheme := range []string{"http", "https", "socks5", "socks5h"} {
		t.Run(scheme, func(t *testing.T) {
			next := overTCP(t, func(c *gateway.Config) {
				if scheme == "https" {
					c.Ports[0].Listener = tls.NewListener(c.Ports[0].Listener, config)
				}
			})
			next.working("z")
			f := overTCP(t, func(c *gateway.Config) { c.DialContext, c.ProxyRoots = next.dial, roots })
			for name, password := range map[string]string{"a": token, "b": "wrong"} {
				f.declare(name, next.address, func(c *lease.Candidate) { c.Endpoint.Scheme, c.Endpoint.Password = scheme, secret.New(password) })
			}
			f.equal("tunnel", f.ask("name=a", connect).send(head("", "GET /")).body, "z")
			f.equal("plain", f.ask("name=a", get).body, "z")
			f.equal("dead destination", f.ask("name=a", "CONNECT dead.test:80"), "502 a")
			f.equal("dead destination, plain", f.ask("name=a", "GET http://dead.test/"), "502 a")
			f.equal("wrong password", f.ask("name=b", connect), "502 b")
			// Only SOCKS5 refuses a login before it knows the destination.
			f.equal("reports", &f.store.Faults, map[bool]string{true: "b failed shop.test"}[scheme[0] == 's'])
		})
	}
}
