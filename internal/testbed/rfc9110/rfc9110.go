// Package rfc9110 tests that a forward proxy relays plain HTTP as RFC 9110 says. It plays client and site on sockets, because
// package http would correct what they send.
package rfc9110

import (
	"bufio"
	"io"
	"net"
	"net/http"
	"net/textproto"
	"strings"
	"testing"
	"time"
)

// patience bounds each test.
const patience = time.Minute

// Test runs all cases against the proxy at an address. The proxy must need no login, and reach loopback addresses.
func Test(t *testing.T, proxy string) {
	t.Helper()
	for name, test := range map[string]func(*bed){
		"path and query arrive byte for byte":     targets,
		"pipelined requests keep their bytes":     pipelined,
		"the site accepts an expectation":         expectAccepted,
		"the site refuses an expectation":         expectRefused,
		"an early answer needs no more body":      earlyAnswer,
		"an early answer survives a reset":        earlyAnswerAndReset,
		"Proxy-Status is kept":                    proxyStatus,
		"HTTP/1.1 clients get 1xx":                interim,
		"HTTP/1.0 clients get no 1xx":             noInterim,
		"a half-closed client is served":          halfClosed,
		"a half-closed client gets a tunnel":      halfClosedTunnel,
		"a reset by the client ends its exchange": reset,
	} {
		t.Run(name, func(t *testing.T) {
			site, err := net.ListenTCP("tcp", &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)})
			if err != nil {
				t.Fatal(err)
			}
			defer site.Close()
			_ = site.SetDeadline(time.Now().Add(patience))
			test(&bed{t, proxy, site})
		})
	}
}

// bed is a proxy with a site behind it.
type bed struct {
	t     *testing.T
	proxy string
	site  net.Listener
}

// peer is one connection of the client or of the site.
type peer struct {
	*bed
	conn *net.TCPConn
	from *bufio.Reader
}

func (b *bed) must(err error) {
	b.t.Helper()
	if err != nil {
		b.t.Fatal(err)
	}
}

func (b *bed) equal(what, got, want string) {
	b.t.Helper()
	if got != want {
		b.t.Fatalf("%s is %q, want %q", what, got, want)
	}
}

func (b *bed) newPeer(conn net.Conn, err error) peer {
	b.t.Helper()
	b.must(err)
	b.t.Cleanup(func() { _ = conn.Close() })
	b.must(conn.SetDeadline(time.Now().Add(patience)))
	tcp, _ := conn.(*net.TCPConn)
	return peer{b, tcp, bufio.NewReader(conn)}
}

// client connects to the proxy and sends text.
func (b *bed) client(text string) peer {
	b.t.Helper()
	client := b.newPeer((&net.Dialer{Timeout: patience}).DialContext(b.t.Context(), "tcp", b.proxy))
	client.send(text)
	return client
}

// accept returns the site's next connection, and the head of its first request.
func (b *bed) accept() (site peer, line string, header textproto.MIMEHeader) {
	b.t.Helper()
	site = b.newPeer(b.site.Accept())
	head := textproto.NewReader(site.from)
	line, err := head.ReadLine()
	b.must(err)
	header, err = head.ReadMIMEHeader()
	b.must(err)
	return site, strings.ReplaceAll(line, b.site.Addr().String(), "SITE"), header
}

// send writes text, with the site's address for SITE.
func (p peer) send(text string) {
	p.t.Helper()
	_, err := io.WriteString(p.conn, strings.ReplaceAll(text, "SITE", p.site.Addr().String()))
	p.must(err)
}

// receive checks the next bytes.
func (p peer) receive(want string) {
	p.t.Helper()
	got := make([]byte, len(want))
	_, err := io.ReadFull(p.from, got)
	p.must(err)
	p.equal("the text", string(got), want)
}

// response checks the status of the next head, and returns its header.
func (p peer) response(status int) http.Header {
	p.t.Helper()
	r, err := http.ReadResponse(p.from, nil) //nolint:bodyclose // receive reads what follows
	p.must(err)
	if r.StatusCode != status {
		p.t.Fatalf("the status is %s, want %d", r.Status, status)
	}
	return r.Header
}

// finish answers as the site, and checks that the client gets this answer next.
func finish(site, client peer) {
	site.t.Helper()
	site.send("HTTP/1.1 200 OK\r\nConnection: close\r\nContent-Length: 4\r\n\r\npage")
	client.response(http.StatusOK)
	client.receive("page")
}
