package lease

import (
	"crypto/sha256"
	"encoding/hex"
	"net/url"
	"strconv"
	"strings"

	"github.com/proxyfleet/fleet/secret"
)

// Endpoint is a proxy as its users see it. It prints without its credentials.
type Endpoint struct {
	Namespace string
	Name      string
	// Scheme is the protocol that the proxy speaks: http, https, socks5 or socks5h. With socks5h, clients such as curl let the
	// proxy resolve names.
	Scheme string
	// Host is a name or an address, and an IPv6 address has no brackets.
	Host string
	Port int
	// User and Password are the credentials that the proxy asks for, if any. Every character is allowed.
	User     secret.Text
	Password secret.Text
	// Rotating marks a gateway that sends each request from another address. Bans start no cooldown for it, and clients may
	// retry through it. In a lease, "{session}" in User is replaced by the session of the request, or else by the lease's ID.
	// After a ban or a rate limit, further leases of the session have another name there.
	Rotating bool
	// Attributes describe the proxy. All leases of a proxy share this map: do not change it.
	Attributes map[string]string
	// TLS says how to verify the certificate of a proxy whose scheme is https.
	TLS TLS
}

// TLS says how to verify the certificate of a proxy. The zero value uses the system's roots and the proxy's host.
type TLS struct {
	// CA holds PEM certificates that are trusted instead of the system's roots.
	CA string
	// ServerName is the name that the certificate must bear. Defaults to Endpoint.Host.
	ServerName string
	// InsecureSkipVerify accepts every certificate.
	InsecureSkipVerify bool
}

// FullName returns namespace/name, the name alone if there is no namespace, or host:port if there is no name.
func (e Endpoint) FullName() string {
	switch {
	case e.Name == "":
		return e.address()
	case e.Namespace == "":
		return e.Name
	}
	return e.Namespace + "/" + e.Name
}

func (e Endpoint) address() string {
	if strings.Contains(e.Host, ":") {
		return "[" + e.Host + "]:" + strconv.Itoa(e.Port)
	}
	return e.Host + ":" + strconv.Itoa(e.Port)
}

// RevealURL returns the URL of the proxy with its credentials, escaped. Use it only to connect; do not log it.
func (e Endpoint) RevealURL() *url.URL {
	u := &url.URL{Scheme: e.Scheme, Host: e.address()}
	if !e.User.IsZero() || !e.Password.IsZero() {
		// An empty password keeps its colon: without it Python's requests and Scrapy do not log in.
		u.User = url.UserPassword(e.User.Reveal(), e.Password.Reveal())
	}
	return u
}

// WithSession returns the endpoint with "{session}" in its user replaced by a name, if it is rotating. A name with characters
// other than ASCII letters, digits, '-', '_' and '.', or of more than 64, would break the login, so its digest is used instead.
func (e Endpoint) WithSession(name string) Endpoint {
	if !e.Rotating {
		return e
	}
	const allowed = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_."
	if len(name) > 64 || strings.Trim(name, allowed) != "" {
		sum := sha256.Sum256([]byte(name))
		name = hex.EncodeToString(sum[:16])
	}
	e.User = secret.New(strings.ReplaceAll(e.User.Reveal(), "{session}", name))
	return e
}
