package proxmox

import (
	"cmp"
	"context"
	"net/url"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/proxyfleet/fleet/provider"
	"github.com/proxyfleet/fleet/provider/internal/backend"
)

// connectTime bounds the attempt at one endpoint. A failed login is answered after 3 seconds.
const connectTime = 10 * time.Second

// connect returns a client whose answers count: its endpoint has quorum and belongs to our cluster, and its token sees all guests.
func (p *machines) connect(ctx context.Context) (*client, error) {
	authorization, err := p.settings.authorization()
	if err != nil {
		return nil, err
	}
	var first error
	start, count := p.endpoint.Load(), int64(len(p.settings.Endpoints))
	for i := start; i < start+count; i++ {
		c := &client{http: p.http, endpoint: p.settings.Endpoints[i%count], authorization: authorization}
		err := p.verify(ctx, c)
		if err == nil {
			return c, nil
		}
		if first = cmp.Or(first, err); ctx.Err() != nil {
			break
		}
		p.endpoint.CompareAndSwap(i, i+1)
	}
	return nil, first
}

func (p *machines) verify(ctx context.Context, c *client) error {
	ctx, cancel := context.WithTimeout(ctx, connectTime)
	defer cancel()
	local, err := c.readMembers(ctx)
	if err != nil {
		return err
	}
	cluster, err := c.identity(ctx, local)
	if err != nil {
		return err
	}
	if err := p.account.Confirm(cluster); err != nil {
		return err
	}
	return c.require(ctx, "/vms", "VM.Audit") // without it, lists are silently empty
}

// readMembers sets c.online and returns the endpoint's node. It fails if that node has no quorum.
func (c *client) readMembers(ctx context.Context) (local string, err error) {
	var members []struct {
		Type, Name             string
		Quorate, Online, Local flag
	}
	if err := c.get(ctx, "/cluster/status", nil, &members); err != nil {
		return "", err
	}
	c.online = map[string]bool{}
	for _, m := range members {
		switch {
		case m.Type == "node":
			c.online[m.Name] = bool(m.Online)
		case m.Type == "cluster" && !bool(m.Quorate):
			return "", backend.Errorf(provider.ErrTransient, noQuorum, "%s has no quorum", c.endpoint)
		}
		if m.Local {
			local = m.Name
		}
	}
	return local, c.reaches(local)
}

// reaches returns an error if a node is not online. A request to it would only fail later.
func (c *client) reaches(node string) error {
	switch online, known := c.online[node]; {
	case !known:
		return backend.Errorf(provider.ErrTransient, unknownNode, "the cluster has no node %q", node)
	case !online:
		return backend.Errorf(provider.ErrTransient, nodeDown, "the node %s is offline", node)
	}
	return nil
}

// identity names the cluster after its own certificate authority. Names of clusters repeat, and a single node has none.
func (c *client) identity(ctx context.Context, node string) (string, error) {
	var certificates []struct{ Filename, Fingerprint string }
	if err := c.get(ctx, route("nodes", node, "certificates", "info"), nil, &certificates); err != nil {
		return "", err
	}
	for _, cert := range certificates {
		if sum := digits(cert.Fingerprint); path.Base(cert.Filename) == "pve-root-ca.pem" && sha256Digits.MatchString(sum) {
			return "clusters/" + sum[:16], nil
		}
	}
	return "", unexpected("certificates without pve-root-ca.pem")
}

// require returns an error unless the token has the privileges on a path and below it.
func (c *client) require(ctx context.Context, on string, privileges ...string) error {
	var propagated map[string]map[string]flag
	if err := c.get(ctx, "/access/permissions", url.Values{"path": {on}}, &propagated); err != nil {
		return err
	}
	if missing := slices.DeleteFunc(privileges, func(name string) bool { return bool(propagated[on][name]) }); len(missing) > 0 {
		return backend.Errorf(provider.ErrPermanent, backend.PermissionDenied,
			"the token and its user need %s on %s, with propagation", strings.Join(missing, ", "), on)
	}
	return nil
}
