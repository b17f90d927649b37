package world

import (
	"cmp"
	"context"
	"crypto/tls"
	"io"
	"net"
	"net/http"
	"net/http/httputil"
	"sync"
	"syscall"
	"time"

	"github.com/proxyfleet/fleet/internal/pause"
	"github.com/proxyfleet/fleet/internal/testbed/poll"
)

// ProxyConfig describes a forward proxy.
type ProxyConfig struct {
	// Scheme is http, https or socks5h. Defaults to http.
	Scheme string
	// Address is the host:port to listen on. Defaults to a free port of a new loopback address.
	Address string
	// Delay passes before each connection to a site.
	Delay time.Duration
}

// Proxy is a forward proxy that accepts any login. It shares no code with the product.
type Proxy struct {
	// Exit is the address on which it listens, and from which its requests leave.
	Exit string
	Port int
	URL  string

	sites    *Sites
	delay    time.Duration
	listener *meter
	tunnels  sync.Map // the host for each *meteredConn
}

// StartProxy starts a proxy.
func (w *World) StartProxy(c ProxyConfig) *Proxy {
	w.t.Helper()
	l := newMeter(w.listen(cmp.Or(c.Address, w.Address(100+int(w.proxies.Add(1)))+":0")))
	address := l.Addr().(*net.TCPAddr)
	p := &Proxy{
		Exit: address.IP.String(), Port: address.Port, URL: cmp.Or(c.Scheme, "http") + "://" + address.String(),
		sites: w.Sites, delay: c.Delay, listener: l,
	}
	w.t.Cleanup(p.Kill)
	switch c.Scheme {
	case "socks5h":
		go p.serveSOCKS(w.t.Context())
	case "https":
		go p.serveHTTP(tls.NewListener(l, w.tls))
	default:
		go p.serveHTTP(l)
	}
	return p
}

// Kill closes the proxy's port and all its connections.
func (p *Proxy) Kill() { _ = p.listener.Close() }

// Usage returns what the proxy's clients have used so far, probes included.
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

func (p *Proxy) dial(ctx context.Context, network, address string) (net.Conn, error) {
	if host, _, _ := net.SplitHostPort(address); p.sites.mannerFor(host, p.Exit) == Bar {
		return nil, syscall.ECONNREFUSED
	}
	address, err := p.sites.resolve(address)
	if err != nil {
		return nil, err
	}
	pause.For(ctx, p.delay)
	dialer := net.Dialer{LocalAddr: &net.TCPAddr{IP: net.ParseIP(p.Exit)}, Timeout: poll.Patience}
	return dialer.DialContext(ctx, network, address)
}

func (p *Proxy) serveHTTP(l net.Listener) {
	transport := &http.Transport{DialContext: p.dial, DisableCompression: true}
	defer transport.CloseIdleConnections()
	plain := &httputil.ReverseProxy{Rewrite: func(*httputil.ProxyRequest) {}, Transport: transport}
	server := newServer(func(w http.ResponseWriter, r *http.Request) {
		if r.Method == http.MethodConnect {
			p.tunnel(w, r)
		} else {
			plain.ServeHTTP(w, r)
		}
	})
	plain.ErrorLog = server.ErrorLog
	_ = server.Serve(l)
}

func (p *Proxy) tunnel(w http.ResponseWriter, r *http.Request) {
	site, err := p.dial(r.Context(), "tcp", r.Host)
	if err != nil {
		http.Error(w, err.Error(), http.StatusBadGateway)
		return
	}
	defer site.Close()
	client, buffered, err := http.NewResponseController(w).Hijack()
	if err != nil {
		return
	}
	defer client.Close()
	if conn, ok := client.(*meteredConn); ok {
		p.tunnels.Store(conn, r.URL.Hostname())
	}
	_, _ = io.WriteString(client, "HTTP/1.1 200 OK\r\n\r\n")
	relay(client, buffered, site)
}

// relay copies in both directions until one of them ends.
func relay(toClient io.Writer, fromClient io.Reader, site net.Conn) {
	go func() {
		defer site.Close()
		_, _ = io.Copy(site, fromClient)
	}()
	_, _ = io.Copy(toClient, site)
}
