package mocknet

import (
	"cmp"
	"context"
	"crypto/tls"
	"encoding/base64"
	"io"
	"net"
	"net/http"
	"net/http/httputil"
	"strings"
	"sync"
	"sync/atomic"
)

// Confirmation is the answer of a [Proxy] that has opened a tunnel.
const Confirmation = "HTTP/1.1 200 OK\r\n\r\n"

// ProxyConfig describes a forward proxy.
type ProxyConfig struct {
	// Scheme is http, https, socks5 or socks5h. Defaults to http.
	Scheme string
	// Address is the host:port to listen on. Defaults to AnyPort.
	Address string
	// TLS has the settings of an https proxy. Defaults to those with Certificate.
	TLS *tls.Config
	// Dial connects to sites. Defaults to Network.Dial.
	Dial DialFunc
	// Admit decides about each request. Defaults to a proxy that asks for no login.
	Admit AdmitFunc
	// Intercept gets each request to an HTTP proxy first, and reports whether it has answered. Defaults to none.
	Intercept func(http.ResponseWriter, *http.Request) bool
	// Pooled makes plain requests share the connections of Dial, and buffers their answers. Defaults to a connection for each
	// request, whose bytes are passed on at once.
	Pooled bool
}

// AdmitFunc decides about a request by its login. User and password are empty if the client has sent none.
type AdmitFunc func(user, password string) Admission

// Admission is what a proxy does with a request. The zero value serves it.
type Admission struct {
	// Dial connects to the site. Defaults to ProxyConfig.Dial.
	Dial DialFunc
	// Answer, if set, takes the place of the site's.
	Answer *Answer
	// AtLogin makes a SOCKS5 proxy give the Answer to the login, before it knows the destination.
	AtLogin bool
}

// Answer is what a proxy does in place of serving a request.
type Answer struct {
	// Status is that of an HTTP answer, whose body quotes the login. A SOCKS5 client gets a refusal. Without a status, the proxy
	// closes the connection.
	Status int
	// Header is a line such as "X-Error: no peer". Defaults to none.
	Header string
	// Hang makes the proxy stay silent until the client leaves.
	Hang bool
}

// Login returns a function that admits one login, and refuses all others as the protocols say.
func Login(user, password string) AdmitFunc {
	return LoginOr(user, password, Answer{Status: http.StatusProxyAuthRequired, Header: "Proxy-Authenticate: Basic"})
}

// LoginOr returns a function that admits one login, and gives an answer to all others.
func LoginOr(user, password string, refusal Answer) AdmitFunc {
	return func(u, p string) Admission {
		if u == user && p == password {
			return Admission{}
		}
		return Admission{Answer: &refusal, AtLogin: true}
	}
}

// Proxy is a forward proxy. Its methods may run concurrently.
type Proxy struct {
	cfg      ProxyConfig
	admit    atomic.Pointer[AdmitFunc]
	listener *meter
	pool     *http.Transport
	tunnels  sync.Map // the host for each *meteredConn
}

// StartProxy starts a proxy.
func (n *Network) StartProxy(c ProxyConfig) *Proxy {
	n.t.Helper()
	if c.Dial == nil {
		c.Dial = n.Dial
	}
	p := &Proxy{
		cfg: c, listener: &meter{Listener: n.Listen(cmp.Or(c.Address, AnyPort))},
		pool: &http.Transport{DialContext: c.Dial, DisableCompression: true},
	}
	p.SetAdmit(c.Admit)
	switch c.Scheme {
	case "socks5", "socks5h":
		n.ServeConns(p.listener, p.serveSOCKS)
	case "https":
		if c.TLS == nil {
			c.TLS = &tls.Config{Certificates: []tls.Certificate{Certificate()}, NextProtos: []string{"http/1.1"}, MinVersion: tls.VersionTLS12}
		}
		n.Serve(tls.NewListener(p.listener, c.TLS), p.serveHTTP)
	default:
		n.Serve(p.listener, p.serveHTTP)
	}
	n.t.Cleanup(p.Kill)
	return p
}

// Address returns the host:port of the proxy.
func (p *Proxy) Address() string { return p.listener.Addr().String() }

// SetAdmit replaces [ProxyConfig.Admit].
func (p *Proxy) SetAdmit(admit AdmitFunc) { p.admit.Store(&admit) }

// Cut closes the connections of all clients. The proxy accepts new ones.
func (p *Proxy) Cut() { p.listener.cut() }

// Kill closes the proxy's port and all its connections.
func (p *Proxy) Kill() {
	_ = p.listener.Close()
	p.pool.CloseIdleConnections()
}

// Usage returns what the proxy's clients have used so far.
func (p *Proxy) Usage() Usage { return p.listener.usage() }

// Tunneled returns the part of the bytes that was on the connections of an http proxy with a tunnel to a host.
func (p *Proxy) Tunneled(host string) (bytes int64) {
	for conn, to := range p.tunnels.Range {
		if to == host {
			bytes += conn.(*meteredConn).bytes.Load()
		}
	}
	return bytes
}

func (p *Proxy) dial(ctx context.Context, a Admission, address string) (net.Conn, error) {
	if a.Dial != nil {
		return a.Dial(ctx, "tcp", address)
	}
	return p.cfg.Dial(ctx, "tcp", address)
}

func (p *Proxy) serveHTTP(w http.ResponseWriter, r *http.Request) {
	if p.cfg.Intercept != nil && p.cfg.Intercept(w, r) {
		return
	}
	var a Admission
	login := basicLogin(r)
	if admit := *p.admit.Load(); admit != nil {
		user, password, _ := strings.Cut(login, ":")
		a = admit(user, password)
	}
	switch {
	case a.Answer != nil:
		a.Answer.write(w, r, login)
	case r.Method == http.MethodConnect:
		p.tunnel(w, r, a)
	default:
		p.relay(w, r, a)
	}
}

// basicLogin returns "user:password", or "" if the request has no login of the scheme Basic.
func basicLogin(r *http.Request) string {
	encoded, ok := strings.CutPrefix(r.Header.Get("Proxy-Authorization"), "Basic ")
	login, err := base64.StdEncoding.DecodeString(encoded)
	if !ok || err != nil {
		return ""
	}
	return string(login)
}

func (a *Answer) write(w http.ResponseWriter, r *http.Request, login string) {
	switch {
	case a.Hang:
		<-r.Context().Done()
	case a.Status == 0:
		panic(http.ErrAbortHandler)
	default:
		if name, value, ok := strings.Cut(a.Header, ": "); ok {
			w.Header().Set(name, value)
		}
		http.Error(w, "no service for "+login, a.Status)
	}
}

func (p *Proxy) relay(w http.ResponseWriter, r *http.Request, a Admission) {
	plain := &httputil.ReverseProxy{Rewrite: func(*httputil.ProxyRequest) {}, Transport: p.pool, ErrorLog: quietLog()}
	if !p.cfg.Pooled || a.Dial != nil {
		dial := func(ctx context.Context, _, address string) (net.Conn, error) { return p.dial(ctx, a, address) }
		plain.Transport = &http.Transport{DialContext: dial, DisableCompression: true, DisableKeepAlives: true}
	}
	if !p.cfg.Pooled {
		head := newHeadFirst(w)
		w, plain.FlushInterval, plain.ModifyResponse = head, -1, head.holdBody
	}
	plain.ServeHTTP(w, r)
}

func (p *Proxy) tunnel(w http.ResponseWriter, r *http.Request, a Admission) {
	site, err := p.dial(r.Context(), a, r.Host)
	if err != nil {
		http.Error(w, err.Error(), http.StatusBadGateway)
		return
	}
	defer site.Close()
	client, buffered, err := http.NewResponseController(w).Hijack()
	if err != nil {
		return
	}
	if conn, ok := client.(*meteredConn); ok {
		p.tunnels.Store(conn, r.URL.Hostname())
	}
	_, _ = io.WriteString(client, Confirmation)
	Splice(hijacked{buffered, client}, site)
}

// hijacked is a connection with the bytes that the server has read ahead.
type hijacked struct {
	io.Reader
	io.WriteCloser
}
