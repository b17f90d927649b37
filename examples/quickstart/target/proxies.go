package main

import (
	"encoding/base64"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httputil"
	"net/url"
	"time"

	"github.com/proxyfleet/fleet/provider/local"
)

// exitHeader has the address that a proxy stands for.
const exitHeader = "X-Forwarded-For"

// login is that of one-address.yaml.
const login = "crawler:open sesame"

// serveProxies starts a proxy at each of some addresses, for a machine with only one loopback address. They all send through one proxy of
// package local, which may reach the site's addresses. The site tells them apart by a header.
func serveProxies(addresses, site []string, failed chan<- error) (stop func(), err error) {
	upstream, err := local.Listen(site, nil)
	if err != nil {
		return nil, err
	}
	var servers []*http.Server
	stop = func() {
		for _, server := range servers {
			_ = server.Close()
		}
		upstream.Close()
	}
	for i, address := range addresses {
		socket, err := net.Listen("tcp", address)
		if err != nil {
			stop()
			return nil, err
		}
		server := &http.Server{Handler: newProxy(fmt.Sprint("192.0.2.", i+1), site[0], upstream), ReadHeaderTimeout: 10 * time.Second}
		servers = append(servers, server)
		go func() { failed <- server.Serve(socket) }()
	}
	return stop, nil
}

// newProxy returns a proxy that names an exit to the site, and to no other host.
func newProxy(exit, site string, upstream *local.Single) http.HandlerFunc {
	user, password := upstream.Credentials.Username.Reveal(), upstream.Credentials.Password.Reveal()
	_, sitePort, _ := net.SplitHostPort(site)
	relay := &httputil.ReverseProxy{
		Transport: &http.Transport{Proxy: http.ProxyURL(&url.URL{Scheme: "http", Host: upstream.Address.String(), User: url.UserPassword(user, password)})},
		Rewrite: func(r *httputil.ProxyRequest) {
			if r.In.URL.Port() == sitePort {
				r.Out.Header.Set(exitHeader, exit)
			}
		},
	}
	return func(w http.ResponseWriter, r *http.Request) {
		switch {
		case r.Header.Get("Proxy-Authorization") != basic(login):
			w.Header().Set("Proxy-Authenticate", `Basic realm="proxy"`)
			w.WriteHeader(http.StatusProxyAuthRequired)
		case r.Method == http.MethodConnect:
			r.Header.Set("Proxy-Authorization", basic(user+":"+password))
			tunnel(w, r, upstream.Address.String())
		default:
			relay.ServeHTTP(w, r)
		}
	}
}

func basic(login string) string { return "Basic " + base64.StdEncoding.EncodeToString([]byte(login)) }

// tunnel passes a CONNECT and all that follows to another proxy.
func tunnel(w http.ResponseWriter, r *http.Request, proxy string) {
	dialer := net.Dialer{Timeout: 10 * time.Second}
	far, err := dialer.DialContext(r.Context(), "tcp", proxy)
	if err != nil {
		http.Error(w, err.Error(), http.StatusBadGateway)
		return
	}
	defer far.Close()
	near, buffered, err := http.NewResponseController(w).Hijack()
	if err != nil {
		return
	}
	defer near.Close()
	fmt.Fprintf(far, "CONNECT %s HTTP/1.1\r\nHost: %[1]s\r\nProxy-Authorization: %s\r\n\r\n", r.Host, r.Header.Get("Proxy-Authorization"))
	go func() {
		defer far.Close()
		_, _ = io.Copy(far, buffered)
	}()
	_, _ = io.Copy(near, far)
}
