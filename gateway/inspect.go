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

// helloTimeout is how long a silent client is expected to begin TLS, on ports other than 443. In some protocols the server speaks
// first.
const helloTimeout = 2 * time.Second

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
		g.decrypt(c, &inspection{u, to})
	case err == nil, errors.Is(err, os.ErrDeadlineExceeded):
		g.relay(c, confirmed{}, u, to)
	default:
		_ = c.Close()
	}
}

// decrypt ends the TLS of a client, or relays it if the gateway does not accept its ClientHello.
func (g *Gateway) decrypt(c *client, in *inspection) {
	host := destination.Canonical(in.to.host)
	greeted := &greeting{peer: c.peer}
	conn := tls.Server(greeted, &tls.Config{
		GetCertificate: func(hello *tls.ClientHelloInfo) (*tls.Certificate, error) {
			return g.inspector.authority.Certificate(host)
		},
		GetConfigForClient: func(hello *tls.ClientHelloInfo) (*tls.Config, error) {
			if g.cfg.RelayBrowsers && fromBrowser(hello) {
				return nil, errDeclined
			}
			return nil, nil //nolint:nilnil // this configuration
		},
		NextProtos: []string{"h2", "http/1.1"},

		SessionTicketsDisabled: true, // their key would end with this connection
	})
	_ = c.SetDeadline(time.Now().Add(headTimeout))
	switch err := conn.HandshakeContext(g.ctx); {
	case err == nil:
		_ = c.SetDeadline(time.Time{})
		if c.peer, c.inspected = (peer{Conn: conn}), in; conn.ConnectionState().NegotiatedProtocol == "h2" {
			g.http2.pass(c)
		} else {
			g.http1.pass(c)
		}
	case !greeted.accepted && !greeted.broken:
		c.peer = greeted.rewound()
		g.relay(c, confirmed{}, in.user, in.to)
	default:
		if g.ctx.Err() == nil && g.inspector.rejected.due() { // clients reject a certificate by an alert, or just hang up
			g.cfg.Logger.Warn(`a client has ended the TLS handshake with the gateway: make it trust the certificate that "proxyfleet ca" prints, `+
				"or do not inspect this host", "client", c.RemoteAddr().String(), "host", host, "err", err)
		}
		_ = c.Close()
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
