package discovery

import (
	"crypto/sha256"
	"crypto/subtle"
	"errors"
	"net"
	"net/http"
	"net/netip"
	"strings"

	"github.com/proxyfleet/fleet/discovery/internal/wire"
	"github.com/proxyfleet/fleet/secret"
)

// gate authenticates requests.
type gate struct {
	tokens  func() []secret.Text // nil if the gate is open
	peers   Peers                // nil unless this is the leader of several replicas
	anyHost bool                 // Config.AnyHost
	origins http.CrossOriginProtection
}

func newGate(c Config) (*gate, error) {
	g := &gate{tokens: c.Tokens, anyHost: c.AnyHost}
	if c.Leader == nil {
		g.peers = c.Peers
	}
	text := c.Token.Reveal()
	if strings.ContainsFunc(text, func(r rune) bool { return r <= ' ' || r > '~' }) {
		return nil, errors.New("discovery: Token has characters that a header cannot carry: use printable ASCII without blanks")
	}
	if text != "" {
		only := []secret.Text{c.Token}
		g.tokens = func() []secret.Text { return only }
	}
	return g, nil
}

// open reports whether clients need no token.
func (g *gate) open() bool { return g.tokens == nil }

// guarded refuses unauthorized requests.
func (g *gate) guarded(next layer) layer {
	return func(w *response, r *http.Request) {
		if p := g.refusal(r); p != nil {
			if p.status == http.StatusUnauthorized {
				challenge(w, r)
			}
			writeJSON(w, p.status, wire.Error{Code: p.code, Message: p.message})
			return
		}
		next(w, r)
	}
}

// refusal returns why a request is refused, or nil.
func (g *gate) refusal(r *http.Request) *problem {
	switch {
	case public(r.Pattern):
		return nil
	case !g.open() && credential(r) == "":
		return &problem{http.StatusUnauthorized, wire.Unauthorized, "the token is missing from the header Authorization: Bearer TOKEN"}
	case !g.open() && !g.authenticated(r):
		return &problem{http.StatusUnauthorized, wire.Unauthorized, "the token is wrong"}
	case g.crossOrigin(r):
		return &problem{http.StatusForbidden, wire.CrossOrigin, "web pages of other origins must not ask for this"}
	case g.open() && !g.anyHost && sensitive(r) && !loopback(r.Host):
		return &problem{http.StatusForbidden, wire.HostNotAllowed,
			"without a token this is only for requests to localhost: give the fleet a token to serve others"}
	}
	return nil
}

// authenticated reports whether r has a valid token, or comes from a replica that has checked it. It compares digests, so that
// timing reveals nothing of a token.
func (g *gate) authenticated(r *http.Request) bool {
	got := sha256.Sum256([]byte(credential(r)))
	for _, token := range g.tokens() {
		if want := sha256.Sum256([]byte(token.Reveal())); subtle.ConstantTimeCompare(got[:], want[:]) == 1 {
			return true
		}
	}
	peer := r.Header.Get(peerHeader)
	return g.peers != nil && peer != "" && g.peers.Verify(peer)
}

// credential returns the token of a request. A Basic password lets browsers show pages, and counts only for reading, because
// browsers send it automatically.
func credential(r *http.Request) string {
	scheme, token, _ := strings.Cut(r.Header.Get("Authorization"), " ")
	if strings.EqualFold(scheme, "Bearer") {
		return strings.TrimSpace(token)
	}
	if _, password, ok := r.BasicAuth(); ok && readOnly(r) {
		return password
	}
	return ""
}

// challenge sets WWW-Authenticate.
func challenge(w http.ResponseWriter, r *http.Request) {
	w.Header().Add("WWW-Authenticate", `Bearer realm="proxyfleet"`)
	if readOnly(r) {
		w.Header().Add("WWW-Authenticate", `Basic realm="proxyfleet", charset="UTF-8"`)
	}
}

func readOnly(r *http.Request) bool { return r.Method == http.MethodGet || r.Method == http.MethodHead }

// crossOrigin reports whether a web page of another origin sent a sensitive request. net/http alone allows every GET.
func (g *gate) crossOrigin(r *http.Request) bool {
	if readOnly(r) && sensitive(r) {
		r = r.WithContext(r.Context()) // a copy
		r.Method = http.MethodPost
	}
	return g.origins.Check(r) != nil
}

// sensitive reports whether a request changes something, reads the whole state, or lists all instances or leases.
func sensitive(r *http.Request) bool {
	return !readOnly(r) || r.Pattern == backupRoute || r.Pattern == planRoute || r.Pattern == leasesRoute
}

// loopback reports whether hostport is localhost or a loopback address. It resolves no names: a foreign site can point its own
// name at this machine.
func loopback(hostport string) bool {
	host := hostport
	if h, _, err := net.SplitHostPort(hostport); err == nil {
		host = h
	}
	host = strings.TrimSuffix(strings.TrimPrefix(host, "["), "]")
	if strings.EqualFold(host, "localhost") {
		return true
	}
	addr, err := netip.ParseAddr(host)
	return err == nil && addr.IsLoopback()
}
