package mocknet

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"io"
	"net/http"
	"net/http/httptest"

	"github.com/proxyfleet/fleet/internal/testbed/double"
)

// SiteConfig describes a web site.
type SiteConfig struct {
	// Secure makes it serve TLS with [Certificate].
	Secure bool
	// HTTP2 makes a secure site speak HTTP/2.
	HTTP2 bool
}

// StartSite starts a web site on 127.0.0.1.
func (n *Network) StartSite(c SiteConfig, h http.Handler) *httptest.Server {
	n.t.Helper()
	s := &httptest.Server{Listener: n.Listen(AnyPort), Config: newServer(h), EnableHTTP2: c.Secure && c.HTTP2}
	if c.Secure {
		s.StartTLS()
	} else {
		s.Start()
	}
	n.t.Cleanup(s.Close)
	return s
}

// Certificate returns the certificate of package httptest, which is valid for 127.0.0.1 and example.com.
func Certificate() tls.Certificate {
	s := &httptest.Server{Listener: double.NewPipes(0), Config: newServer(nil)}
	s.StartTLS()
	defer s.Close()
	c := s.TLS.Certificates[0]
	c.Leaf = s.Certificate()
	return c
}

// Trust returns the settings of a client that trusts [Certificate].
func Trust() *tls.Config {
	roots := x509.NewCertPool()
	roots.AddCert(Certificate().Leaf)
	return &tls.Config{RootCAs: roots, MinVersion: tls.VersionTLS12}
}

// Everywhere returns a way to dial by which every address leads to h, through a pipe.
func (n *Network) Everywhere(h http.HandlerFunc) DialFunc {
	pipes := double.NewPipes(0)
	n.Serve(pipes, h)
	return pipes.Dial
}

// DeadHost is the host that a [Network.Front] cannot reach.
const DeadHost = "dead.test"

// Front returns an HTTP proxy that dials nothing: every host but [DeadHost] is the site. The site gets plain requests as the proxy
// has got them. What a tunnel leads to depends on its port:
//
//   - 7 echoes, between "hi " and " bye".
//   - 443 is the site behind TLS, with the settings that siteTLS returns at that time, unless siteTLS is nil.
//   - All others are the site.
func (n *Network) Front(site http.HandlerFunc, siteTLS func() *tls.Config) http.HandlerFunc {
	tunnels := double.NewPipes(0)
	n.Serve(tunnels, site)
	return func(w http.ResponseWriter, r *http.Request) {
		switch {
		case r.URL.Hostname() == DeadHost:
			w.WriteHeader(http.StatusBadGateway)
		case r.Method != http.MethodConnect:
			site(w, r)
		case r.URL.Port() == "7":
			echo(w)
		case r.URL.Port() == "443" && siteTLS != nil:
			handOver(w, tunnels, siteTLS())
		default:
			handOver(w, tunnels, nil)
		}
	}
}

// frontConfirmation has a length, which a client must not take for the length of the tunnel.
const frontConfirmation = "HTTP/1.1 200 OK\r\nContent-Length: 0\r\n\r\n"

// handOver confirms a tunnel, and makes it a connection of the site.
func handOver(w http.ResponseWriter, site *double.Pipes, settings *tls.Config) {
	c, _, err := http.NewResponseController(w).Hijack()
	if err != nil {
		return
	}
	_, _ = io.WriteString(c, frontConfirmation)
	if settings != nil {
		c = tls.Server(c, settings)
	}
	if site.Put(context.Background(), c) != nil {
		_ = c.Close()
	}
}

func echo(w http.ResponseWriter) {
	c, _, err := http.NewResponseController(w).Hijack()
	if err != nil {
		return
	}
	defer c.Close()
	_, _ = io.WriteString(c, frontConfirmation+"hi ") // in one write, so that the client reads beyond the confirmation
	_, _ = io.Copy(c, c)
	_, _ = io.WriteString(c, " bye")
}

// Raw returns a proxy or a site that sends a text and hangs up.
func Raw(text string) http.HandlerFunc {
	return func(w http.ResponseWriter, _ *http.Request) {
		if c, _, err := http.NewResponseController(w).Hijack(); err == nil {
			_, _ = io.WriteString(c, text)
			_ = c.Close()
		}
	}
}
