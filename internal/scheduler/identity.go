package scheduler

import (
	"crypto/sha256"
	"fmt"

	"github.com/proxyfleet/fleet/lease"
	"github.com/proxyfleet/fleet/proxy"
)

// identify sets what the bans of a proxy belong to while its exit is not observed. That must be the same for a new record of the
// same declaration, as on a standby or after a deletion. The host of an External proxy does not identify its exit, because
// vendors put many behind one.
func (f *feed) identify(c *lease.Candidate, p *proxy.Proxy, in proxy.Inputs, source loginSource) {
	switch e := p.Spec.Endpoint; {
	case p.Spec.Mode != proxy.External:
		c.PresumedExit = p.Status.Instance.Host
	case p.FixedUser(), p.Spec.Credentials == nil:
		// The incarnation follows from the spec. The status of a new record lacks it, which the store would take for a replacement.
		if c.Incarnation == "" {
			c.Incarnation, c.Endpoint.Host, c.Endpoint.Port = f.hasher.Incarnation(p, in), e.Host, int(e.Port)
		}
	case source != noLogin:
		c.PresumedExit = loginExit(p, in) // the incarnation depends on the UID
	}
}

// loginExit names the exit that an External proxy gives its user. The digest only has to tell successive logins of one proxy apart,
// so it is too short to identify a user.
func loginExit(p *proxy.Proxy, in proxy.Inputs) string {
	e := p.Spec.Endpoint
	user := sha256.Sum256([]byte(in.Username.Reveal()))
	return fmt.Sprintf("%v %s:%d %x", p.Key, e.Host, e.Port, user[:2])
}
