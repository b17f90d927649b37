package gateway

import (
	"crypto/tls"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"os"
	"strings"
	"time"

	"github.com/proxyfleet/fleet/internal/authority"
	"github.com/proxyfleet/fleet/internal/destination"
	"github.com/proxyfleet/fleet/lease"
)

const (
	// tlsHandshake is the first byte of a TLS connection.
	tlsHandshake = 22
	// helloTimeout is how long a silent client is expected to begin TLS, on ports other than 443. In some protocols the server
	// speaks first.
	helloTimeout = 2 * time.Second
)

// inspector has the hosts for which the gateway ends TLS, and their certificates.
type inspector struct {
	hosts     destination.Hosts
	authority *authority.Authority
	rejected  minutely
}

func newInspector(c Config) (_ *inspector, err error) {
	in := new(inspector)
	if in.hosts, err = destination.ParseHosts("gateway: Inspect", c.Inspect); len(c.Inspect) == 0 {
		return in, nil
	}
	var problem error
	if in.authority, problem = authority.New(c.CA); problem != nil {
		err = errors.Join(err, fmt.Errorf("gateway: Inspect needs a CA: %w", problem))
	}
	return in, err
}

// inspection is a tunnel whose requests the gateway serves itself.
type inspection struct {
	user user
	to   address
}

// inspect confirms a tunnel without a lease. It passes a client that begins TLS to an HTTP server, and relays any other.
func (g *Gateway) inspect(c *client, p protocol, u user, to address) {
	_, _ = c.Write(p.opened(lease.Lease{}))
	patience := helloTimeout
	if to.port == 443 {
		patience = headTimeout
	}
	_ = c.SetReadDeadline(time.Now().Add(patience))
	switch err := c.readAhead(); {
	case err == nil && c.ahead[0] == tlsHandshake:
		c.inspected = &inspection{u, to}
		g.decrypt(c)
	case err == nil, errors.Is(err, os.ErrDeadlineExceeded):
		g.relay(c, confirmed{}, u, to)
	default:
		_ = c.Close()
	}
}

// decrypt ends the TLS of a client. The certificate is for the host of the tunnel, whatever name the handshake asks for.
func (g *Gateway) decrypt(c *client) {
	host := destination.Canonical(c.inspected.to.host)
	conn := tls.Server(new(c.peer), &tls.Config{
		GetCertificate: func(*tls.ClientHelloInfo) (*tls.Certificate, error) { return g.inspector.authority.Certificate(host) },
		NextProtos:     []string{"h2", "http/1.1"},

		SessionTicketsDisabled: true, // their key would end with this connection
	})
	c.peer = peer{Conn: conn}
	_ = c.SetDeadline(time.Now().Add(headTimeout))
	if err := conn.HandshakeContext(g.ctx); err != nil {
		if g.ctx.Err() == nil && g.inspector.rejected.due() { // clients reject a certificate by an alert, or just hang up
			g.cfg.Logger.Warn(`a client has ended the TLS handshake with the gateway: make it trust the certificate that "proxyfleet ca" prints, `+
				"or do not inspect this host", "client", c.RemoteAddr().String(), "host", host, "err", err)
		}
		_ = c.Close()
		return
	}
	_ = c.SetDeadline(time.Time{})
	if conn.ConnectionState().NegotiatedProtocol == "h2" {
		g.http2.pass(c)
	} else {
		g.http1.pass(c)
	}
}

// serveInspected serves a request inside a tunnel. It returns an error only if the client has had no answer.
func (g *Gateway) serveInspected(w http.ResponseWriter, req *http.Request, in *inspection) error {
	switch host := (&url.URL{Host: req.Host}).Hostname(); {
	case req.Method == http.MethodConnect, req.URL.Opaque != "":
		return badRequest("an inspected tunnel takes only requests for paths of its host")
	case req.Host != "" && destination.Canonical(host) != destination.Canonical(in.to.host):
		return &refusal{status: http.StatusMisdirectedRequest, kind: "http_request_denied",
			text: fmt.Sprintf("this tunnel leads to %s: open another one for %.80q", in.to.host, host)}
	}
	req.URL.Scheme, req.URL.Host = "https", strings.TrimSuffix(in.to.String(), ":443")
	return g.send(w, req, in.user, in.to)
}

// confirmed is the protocol of a client that has had its answer already.
type confirmed struct{}

func (confirmed) opened(lease.Lease) []byte { return nil }
func (confirmed) refused(*refusal) []byte   { return nil }
