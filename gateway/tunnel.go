package gateway

import (
	"github.com/proxyfleet/fleet/internal/forward"
	"github.com/proxyfleet/fleet/lease"
)

// serveTunnel connects a client that has logged in with its destination.
func (g *Gateway) serveTunnel(c *client, p protocol, u user, hostPort string) {
	to, err := g.checkAddress(hostPort)
	if err == nil && to.isControl() {
		c.control = &u
		_, _ = c.Write(p.opened(lease.Lease{}))
		g.handoff.pass(c)
		return
	}
	if err == nil {
		err = g.tunnel(c, p, u, to)
	}
	if err != nil {
		g.refuse(c, p, err)
		return
	}
	_ = c.Close()
}

// tunnel opens a tunnel and relays it to its end. It returns an error only if the client has had no answer.
func (g *Gateway) tunnel(c *client, p protocol, u user, to address) error {
	r, err := g.router.Begin(u.request(to))
	if err != nil {
		return err
	}
	defer r.Close()
	ctx, stopWatching := c.watch(g.ctx)
	t, err := r.Tunnel(ctx, to.String())
	stopWatching()
	if err != nil {
		return routeRefusal(r, err)
	}
	if _, err := c.Write(p.opened(r.Lease())); err == nil {
		t.Relay(g.ctx, forward.End{Conn: c.Conn, Ahead: c.ahead})
	}
	return nil
}
