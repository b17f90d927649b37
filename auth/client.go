// Package auth gives tokens a name and a role. The API and the gateway take the same list of clients.
package auth

import (
	"crypto/sha256"
	"crypto/subtle"
	"fmt"
	"net/url"

	"github.com/proxyfleet/fleet/secret"
)

// Role says what a client may do. An unknown role allows nothing.
type Role string

const (
	// Gateway sends traffic through the gateway, and reports on its own sessions. It never gets the credentials of a proxy.
	Gateway Role = "gateway"
	// Lease includes Gateway, and acquires leases, which hold the credentials of their proxies.
	Lease Role = "lease"
	// Read sees the pages and lists, without credentials and lease IDs.
	Read Role = "read"
	// Admin may do everything.
	Admin Role = "admin"
)

// Includes reports whether r has all rights of another role.
func (r Role) Includes(other Role) bool {
	return r == other || r == Admin || r == Lease && other == Gateway
}

// Client is a token with its name and role. Several tokens may have one name, as during a rotation.
type Client struct {
	// Name appears in logs and counts, and owns the client's sessions. A client without one can enter the sessions of all others.
	Name  string
	Role  Role
	Token secret.Text
}

// maxScoped is the API's limit on sessions and request IDs, in bytes.
const maxScoped = 256

// Scope returns the name under which the lease store knows a session or request ID of the client. It is empty if id is.
func (c Client) Scope(id string) string {
	if c.Name == "" || id == "" {
		return id
	}
	scoped := url.PathEscape(c.Name) + "/" + id
	if len(scoped) > maxScoped {
		return fmt.Sprintf("%x", sha256.Sum256([]byte(scoped)))
	}
	return scoped
}

// Identify returns the client that has a token, and reports whether there is one. Each of unnamed is an [Admin] without a name,
// unless clients has it too. Either function may be nil.
func Identify(token string, clients func() []Client, unnamed func() []secret.Text) (Client, bool) {
	given := sha256.Sum256([]byte(token))
	matches := func(valid secret.Text) bool { // by digests, so that the time reveals nothing of a token
		want := sha256.Sum256([]byte(valid.Reveal()))
		return token != "" && subtle.ConstantTimeCompare(given[:], want[:]) == 1
	}
	if clients != nil {
		for _, c := range clients() {
			if matches(c.Token) {
				return c, true
			}
		}
	}
	if unnamed != nil {
		for _, valid := range unnamed() {
			if matches(valid) {
				return Client{Role: Admin, Token: valid}, true
			}
		}
	}
	return Client{}, false
}
