package proxmox

import (
	"context"
	"net/url"
	"slices"

	"github.com/proxyfleet/fleet/provider"
	"github.com/proxyfleet/fleet/provider/internal/backend"
)

// guests lists all guests of the cluster, including those of nodes that are down.
func (p *machines) guests(ctx context.Context, c *client) ([]guest, error) {
	var all []guest
	if err := c.get(ctx, "/cluster/resources", url.Values{"type": {"vm"}}, &all); err != nil {
		return nil, err
	}
	p.cache.store(c, all)
	return all, nil
}

// refresh reloads the cache if it is too old, and returns its client.
func (p *machines) refresh(ctx context.Context) (*client, error) {
	if c := p.cache.recent(p.settings.delays.Settle / 3); c != nil {
		return c, ctx.Err()
	}
	c, err := p.connect(ctx)
	if err == nil {
		_, err = p.guests(ctx, c)
	}
	return c, err
}

// find returns the guest that has a VMID now, and the client that saw it. It tries the guest's last node before it searches.
func (p *machines) find(ctx context.Context, id vmid) (c *client, g guest, err error) {
	defer func() {
		if err == nil {
			p.cache.update(id, func(e *entry) { e.see(g) })
		}
	}()
	if c, err = p.refresh(ctx); err != nil {
		return nil, guest{}, err
	}
	if last := p.cache.get(id).guest; last.Type == qemu {
		if g, err = c.current(ctx, last); err == nil || !c.online[last.Node] {
			return c, g, err
		}
	}
	if c, err = p.connect(ctx); err != nil {
		return nil, guest{}, err
	}
	g, err = p.search(ctx, c, id)
	return c, g, err
}

// search looks for a VMID in the whole cluster.
func (p *machines) search(ctx context.Context, c *client, id vmid) (guest, error) {
	if free, err := c.free(ctx, id); free || err != nil {
		return guest{}, err
	}
	all, err := p.guests(ctx, c)
	if err != nil {
		return guest{}, err
	}
	switch i := slices.IndexFunc(all, func(g guest) bool { return g.VMID == id }); {
	case i < 0:
		return guest{}, backend.Errorf(provider.ErrTransient, backend.NotVisible, "the VMID %d is taken, and the token does not see its guest", id)
	case all[i].Type != qemu:
		return guest{VMID: id, Type: all[i].Type, Node: all[i].Node}, nil
	default:
		return c.current(ctx, all[i])
	}
}
