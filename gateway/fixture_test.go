package gateway_test

import (
	"bufio"
	"context"
	"crypto/tls"
	"encoding/base64"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/netip"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/proxyfleet/fleet/gateway"
	"github.com/proxyfleet/fleet/internal/testbed/mocknet"
	"github.com/proxyfleet/fleet/internal/testbed/recording"
	"github.com/proxyfleet/fleet/lease"
	"github.com/proxyfleet/fleet/secret"
)

const token = "s3cret"

// fixture is a gateway over a real lease store and mock proxies. These answer for every site themselves and dial nothing.
type fixture struct {
	*testing.T
	store   *recording.Store
	address string
	stop    func() // returns when the gateway has
	siteTLS *tls.Config

	pipes   bool // instead of TCP, for virtual time
	network *mocknet.Network
	seen    recording.Events // "proxy METHOD host" for each request to a proxy
}

// virtual runs a test in virtual time.
func virtual(t *testing.T, test func(*fixture), options ...func(*gateway.Config)) {
	synctest.Test(t, func(t *testing.T) { test(start(&fixture{T: t, pipes: true, network: mocknet.InMemory(t)}, options)) })
}

// overTCP returns a fixture on loopback.
func overTCP(t *testing.T, options ...func(*gateway.Config)) *fixture {
	return start(&fixture{T: t, network: mocknet.Loopback(t)}, options)
}

func start(f *fixture, options []func(*gateway.Config)) *fixture {
	f.store = &recording.Store{Memory: must(lease.NewMemory(lease.Config{}))}
	l := f.listen()
	f.address = l.Addr().String()
	c := gateway.Config{Store: f.store, Ports: []gateway.Port{{Listener: l}}, DialContext: f.dial,
		Tokens: func() []secret.Text { return []secret.Text{secret.New("other"), secret.New(token)} }}
	for _, option := range options {
		option(&c)
	}
	g := must(gateway.New(c))
	ctx, cancel := context.WithCancel(f.Context())
	ended := make(chan error)
	go func() { ended <- g.Run(ctx) }()
	f.stop = sync.OnceFunc(func() {
		cancel()
		f.equal("error of Run", <-ended, nil)
		f.equal("leases after Run", f.openLeases(), 0)
	})
	f.Cleanup(f.stop)
	return f
}

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

func (f *fixture) equal(what string, got, want any) {
	f.Helper()
	if fmt.Sprint(got) != fmt.Sprint(want) {
		f.Errorf("%s: got %.300s, want %.300s", what, fmt.Sprint(got), fmt.Sprint(want))
	}
}

func (f *fixture) contains(text, part string) {
	f.Helper()
	if !strings.Contains(text, part) {
		f.Errorf("%q is missing in %q", part, text)
	}
}

func (f *fixture) openLeases() (open int) {
	if f.pipes {
		synctest.Wait()
	}
	for _, n := range f.store.Counts() {
		open += n
	}
	return open
}

func (f *fixture) listen() net.Listener { return f.network.Listen(mocknet.AnyPort) }

// dial fails the test for any address but the fixture's own.
func (f *fixture) dial(_ context.Context, network, address string) (net.Conn, error) {
	return f.network.DialOwn(context.Background(), network, address)
}

// declare adds a proxy to the store. Among equals, the store offers proxies in the order of their names.
func (f *fixture) declare(name, address string, options ...func(*lease.Candidate)) {
	a := netip.MustParseAddrPort(address)
	c := lease.Candidate{Key: "default/" + name, Healthy: true, MaxLeases: 100, Latency: time.Duration(name[0]) * time.Second,
		Attributes: map[string]string{"name": name, "wait": name},
		Endpoint: lease.Endpoint{Namespace: "default", Name: name, Scheme: "http", Host: a.Addr().String(), Port: int(a.Port()),
			User: secret.New(name), Password: secret.New("pw")}}
	for _, option := range options {
		option(&c)
	}
	f.store.Set(c)
}

func oneLease(c *lease.Candidate) { c.MaxLeases = 1 }

// proxy adds a proxy that answers with h. Closing the result kills it.
func (f *fixture) proxy(name string, h http.HandlerFunc, options ...func(*lease.Candidate)) io.Closer {
	l := f.listen()
	f.network.Serve(l, func(w http.ResponseWriter, r *http.Request) {
		f.seen.Add(name, r.Method, r.Host)
		h(w, r)
	})
	f.declare(name, l.Addr().String(), options...)
	return l
}

// working adds proxies whose sites answer with the name of the proxy.
func (f *fixture) working(names ...string) {
	for _, name := range names {
		f.proxy(name, f.relayTo(text(name)))
	}
}

// relayTo is a proxy behind which every host is the site, except dead.test. Port 7 echoes, between "hi " and " bye".
func (f *fixture) relayTo(site http.HandlerFunc) http.HandlerFunc {
	return f.network.Front(site, func() *tls.Config { return f.siteTLS })
}

func text(s string) http.HandlerFunc {
	return func(w http.ResponseWriter, _ *http.Request) { io.WriteString(w, s) }
}

func status(code int) http.HandlerFunc {
	return func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(code) }
}

func silent(_ http.ResponseWriter, r *http.Request) { <-r.Context().Done() }

func basic(pair string) string { return "Basic " + base64.StdEncoding.EncodeToString([]byte(pair)) }

// head returns the head of a request, such as "GET http://shop.test/", with a login.
func head(user, request string, headers ...string) string {
	lines := append([]string{request + " HTTP/1.1", "Host: x"}, headers...)
	return strings.Join(append(lines, "Proxy-Authorization: "+basic(user+":"+token)), "\r\n") + "\r\n\r\n"
}

// conn is a connection to the gateway with its latest answer.
type conn struct {
	net.Conn
	in   *bufio.Reader
	resp *http.Response
	body string
}

func (f *fixture) open() *conn {
	c := must(f.dial(f.Context(), "tcp", f.address))
	f.Cleanup(func() { c.Close() })
	if !f.pipes {
		c.SetDeadline(time.Now().Add(time.Minute))
	}
	return &conn{Conn: c, in: bufio.NewReader(c)}
}

func (f *fixture) ask(user, request string, headers ...string) *conn {
	return f.open().send(head(user, request, headers...))
}

// fetch gets a page on a new connection, which it closes. The status is 0 if the tunnel ends without an answer.
func (f *fixture) fetch(user, request string) (body string, status int) {
	c := f.ask(user, request)
	defer synctest.Wait()
	defer c.Close()
	if !strings.HasPrefix(request, "CONNECT") || c.resp.StatusCode != http.StatusOK {
		return c.body, c.resp.StatusCode
	}
	go io.WriteString(c, head("", "GET /", "Connection: close"))
	c.SetDeadline(time.Now().Add(time.Second)) // a pipe has no half-close
	resp, err := http.ReadResponse(c.in, nil)
	if err != nil {
		return "", 0
	}
	return string(must(io.ReadAll(resp.Body))), resp.StatusCode
}

func (c *conn) send(request string) *conn {
	go io.WriteString(c, request)
	c.resp = must(http.ReadResponse(c.in, nil))
	if !strings.HasPrefix(request, "CONNECT") || c.resp.StatusCode != http.StatusOK {
		c.body = string(must(io.ReadAll(c.resp.Body)))
	}
	return c
}

// String returns the status and the proxy that the answer names, such as "200 a".
func (c *conn) String() string {
	members := strings.Split(c.resp.Header.Get("Proxy-Status"), ", proxyfleet")
	_, hop, _ := strings.Cut(members[len(members)-1], `; next-hop="default/`)
	name, _, _ := strings.Cut(hop, `"`)
	return strings.TrimSpace(fmt.Sprint(c.resp.StatusCode, " ", name))
}

func (c *conn) leaseID() string { return c.resp.Header.Get("Proxyfleet-Lease") }

// rest reads until the gateway closes the connection.
func (c *conn) rest() string { return string(must(io.ReadAll(c.in))) }

func took(do func()) time.Duration {
	begin := time.Now()
	do()
	return time.Since(begin)
}

const (
	connect = "CONNECT shop.test:80"
	get     = "GET http://shop.test/"
)

// eachKind runs a test in virtual time for a tunnel and for a plain request.
func eachKind(t *testing.T, test func(f *fixture, request string), options ...func(*gateway.Config)) {
	for kind, request := range map[string]string{"tunnel": connect, "plain": get} {
		t.Run(kind, func(t *testing.T) { virtual(t, func(f *fixture) { test(f, request) }, options...) })
	}
}

// advance lets virtual time pass, and waits for its effects.
func advance(d time.Duration) {
	time.Sleep(d)
	synctest.Wait()
}
