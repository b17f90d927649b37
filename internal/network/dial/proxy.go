package dial

import (
	"crypto/tls"
	"encoding/base64"

	"github.com/proxyfleet/fleet/secret"
)

// Proxy is the address of a forward proxy and the login for it.
type Proxy struct {
	// Scheme is "http", "https" (HTTP inside TLS), "socks5" or "socks5h". With all of them the proxy resolves names.
	Scheme string
	// Host is a name or an IP address, without brackets.
	Host string
	Port int
	// User and Password are offered unless both are empty.
	User, Password secret.Text
	// Rotating marks a vendor's proxy, whose statuses count as signs without a header.
	Rotating bool
	// TLS is used towards an https proxy. Defaults to the system's roots; its ServerName defaults to Host.
	TLS *tls.Config
}

// SOCKS reports whether the proxy speaks SOCKS5.
func (p Proxy) SOCKS() bool { return p.Scheme == "socks5" || p.Scheme == "socks5h" }

// Authorization returns the value of the header Proxy-Authorization, or "" without credentials.
func (p Proxy) Authorization() string {
	if p.anonymous() {
		return ""
	}
	user, password := p.login()
	return "Basic " + base64.StdEncoding.EncodeToString([]byte(user+":"+password))
}

func (p Proxy) anonymous() bool { return p.User.IsZero() && p.Password.IsZero() }

// login returns the credentials in clear. Nothing else in the package reveals them.
func (p Proxy) login() (user, password string) { return p.User.Reveal(), p.Password.Reveal() }

// loginRefused returns the error for a proxy that refused the credentials, or requires some.
func (p Proxy) loginRefused(how string) error {
	if p.anonymous() {
		return refusalError("the proxy wants credentials, and there are none: it refused " + how)
	}
	return refusalError("the proxy refused the credentials " + how)
}

// TLSConfig returns a copy of cfg, which may be nil, for a handshake with host that offers one protocol. It resumes no session:
// that would skip the verification, and let a server link two connections.
func TLSConfig(cfg *tls.Config, host, protocol string) *tls.Config {
	if cfg = cfg.Clone(); cfg == nil {
		cfg = &tls.Config{}
	}
	if cfg.ServerName == "" {
		cfg.ServerName = host
	}
	cfg.NextProtos = []string{protocol}
	cfg.ClientSessionCache = nil
	return cfg
}
