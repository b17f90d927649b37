package gateway

import (
	"cmp"
	"context"
	"errors"

	"github.com/proxyfleet/fleet/lease"
)

// serveTunnel connects a client that has logged in with its destination.
func (g *Gateway) serveTunnel(c *client, p protocol, u user, hostPort string) {
	to, err := g.checkAddress(hostPort)
	if err == nil && to.isControl() {
		c.control = &u
		_, _ = c.Write(p.opened(nil))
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
	r, err := g.newRoute(u, to)
	if err != nil {
		return err
	}
	defer r.close()
	ctx, stopWatching := c.watch(g.ctx)
	far, err := r.open(ctx, to)
	stopWatching()
	if err != nil {
		r.fail(err)
		return err
	}
	h := r.last()
	defer h.release()
	defer far.Close()
	defer context.AfterFunc(g.ctx, func() { _ = far.Close() })() // a half-closed tunnel reads only from this end
	if r.session != nil {
		defer r.session.removeTunnel(c.Conn, far.Conn)
		if !r.session.addTunnel(c.Conn, far.Conn, h) {
			return errors.New("a ban has moved the session while the tunnel was opening")
		}
	}
	if _, err := c.Write(p.opened(h)); err == nil && c.flushTo(far.Conn) == nil && far.flushTo(c.Conn) == nil {
		g.tunnels.Relay(c.Conn, far.Conn)
	}
	return nil
}

// open tries proxies until a tunnel stands. The caller must release the lease of the last attempt.
func (r *route) open(ctx context.Context, to address) (*peer, error) {
	var failure error
	var suspects []*hold // either they or the destination have failed
	for tries := 0; tries < maxAttempts; {
		// A dead destination must not move a session, so its proxy is first compared with another one.
		h, err := r.next(ctx)
		comparing := r.session != nil && errors.Is(err, errNoOther)
		if comparing {
			h, err = r.nextOwn(ctx)
		}
		if err != nil {
			return nil, cmp.Or(failure, err)
		}
		far, err := r.g.dial(ctx, h.lease.Proxy, to)
		if err != nil {
			tries++
			failure = proxyFailure(h.proxy, tries, err)
			suspects = r.abandon(ctx, h, err, suspects)
			continue
		}
		r.reportSuspects(suspects, h)
		if !comparing {
			return far, nil
		}
		_ = far.Close()
		h.release()
		r.permit(h)
		if len(suspects) == 0 { // the session has not moved
			break
		}
		suspects = nil
	}
	return nil, failure
}

// abandon ends a failed attempt. It reports a proxy that is unusable, and adds any other to the suspects.
func (r *route) abandon(ctx context.Context, h *hold, err error, suspects []*hold) []*hold {
	defer h.release()
	if errors.Is(err, errUnusable) && ctx.Err() == nil {
		r.report(h, lease.Report{Outcome: lease.Failed})
		return suspects
	}
	return append(suspects, h)
}

// reportSuspects reports the proxies that did not reach a destination which another one has reached.
func (r *route) reportSuspects(suspects []*hold, successful *hold) {
	for _, h := range suspects {
		if h.proxy != successful.proxy {
			r.report(h, lease.Report{Outcome: lease.Failed})
		}
	}
}
