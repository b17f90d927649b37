package proxmox

import (
	"cmp"
	"context"
	"time"

	"github.com/proxyfleet/fleet/provider"
	"github.com/proxyfleet/fleet/provider/internal/backend"
)

// addressAge is how long an address is used before the guest agent is asked again.
const addressAge = 10 * time.Minute

// Get answers for a running machine from the cache, and asks the node about any other.
func (p *machines) Get(ctx context.Context, ref provider.Ref) (provider.Instance, error) {
	in, err := p.get(ctx, ref)
	return in, backend.Finish(ctx, "get", err)
}

func (p *machines) get(ctx context.Context, ref provider.Ref) (provider.Instance, error) {
	id, err := p.parseID(ctx, ref.ID)
	if err != nil {
		return provider.Instance{}, err
	}
	if _, err := p.refresh(ctx); err != nil {
		return provider.Instance{}, err
	}
	e := p.cache.get(id)
	if e.guest.Status == running && e.host != "" && time.Since(e.asked) < addressAge && p.owns(e.guest.marks(), ref.UID) {
		return p.instance(e.guest, e.host), nil
	}
	c, g, err := p.find(ctx, id)
	switch {
	case err != nil:
		return provider.Instance{}, err
	case g.exists():
		return p.observe(ctx, c, g, e.planned, ref.UID) // a List may have cleared the plan since g was read
	case p.owns(e.planned, ref.UID):
		return provider.Instance{}, c.createFailure(ctx, e.task)
	}
	return provider.Instance{}, &provider.Error{Class: provider.ErrNotFound}
}

// createFailure explains why an accepted create left no machine. If its task cannot tell, the VMID is still free.
func (c *client) createFailure(ctx context.Context, task upid) error {
	status, _ := c.exitStatus(ctx, task)
	if failure := taskFailure(status); status != "" && failure != nil {
		failure.CreateFailed = true
		return failure
	}
	return &provider.Error{Class: provider.ErrNotFound}
}

// observe returns the instance of an existing guest, or ErrNotFound if the proxy with the UID does not own it.
func (p *machines) observe(ctx context.Context, c *client, g guest, planned marks, uid string) (provider.Instance, error) {
	e := p.cache.get(g.VMID)
	switch {
	case g.undecided() && g.Lock == lockCreate && p.owns(planned, uid):
		return p.marked(planned, provider.Provisioning, importing), nil
	case g.undecided():
		return provider.Instance{}, g.lockError()
	case !p.owns(g.marks(), uid):
		return provider.Instance{}, &provider.Error{Class: provider.ErrNotFound}
	case g.halted() && !g.held():
		return p.observeAfterNode(ctx, c, g)
	}
	host, err := c.address(ctx, g)
	if err != nil {
		return provider.Instance{}, err
	}
	host = cmp.Or(host, e.host) // the proxy works without the agent
	p.cache.update(g.VMID, func(e *entry) {
		if e.guest.Tags == g.Tags {
			e.host, e.asked = host, time.Now()
		}
	})
	return p.instance(g, host), nil
}

// observeAfterNode is observeHalted, but does not call a machine Stopped that its node is about to start. It asks the node first, because
// the start may end in between.
func (p *machines) observeAfterNode(ctx context.Context, c *client, g guest) (provider.Instance, error) {
	restarting, err := c.restarting(ctx, g.Node)
	if err != nil {
		return provider.Instance{}, err
	}
	in, err := p.observeHalted(ctx, c, g)
	if restarting && in.State == provider.Stopped {
		in.State, in.Reason = provider.Provisioning, nodeRestarting
		in.Message = cmp.Or(in.Message, "the node "+g.Node+" shuts down or has just started")
	}
	return in, err
}

// observeHalted tells a machine that has stopped from one that is about to start or to be removed. It reads the machine again after
// its tasks, because a start may have ended in between.
func (p *machines) observeHalted(ctx context.Context, c *client, g guest) (provider.Instance, error) {
	a, err := c.activity(ctx, g)
	switch {
	case err != nil:
		return provider.Instance{}, err
	case a.running == destroyTask:
		return p.marked(g.marks(), provider.Terminating, ""), nil
	case a.running != "":
		return p.marked(g.marks(), provider.Provisioning, a.running), nil
	}
	_, now, err := p.find(ctx, g.VMID)
	if err != nil {
		return provider.Instance{}, err
	}
	if now.marks() != g.marks() {
		return p.marked(g.marks(), provider.Terminating, ""), nil
	}
	in := p.instance(now, "")
	in.Message = cmp.Or(in.Message, a.failure)
	return in, nil
}

// instance converts a marked machine and its address, if known.
func (p *machines) instance(g guest, host string) provider.Instance {
	in := p.marked(g.marks(), provider.Provisioning, g.Status)
	switch {
	case g.halted() && !g.held():
		in.State = provider.Stopped
	case g.Status == running && host == "":
		in.Reason, in.Message = noAddress, "the guest agent has not reported an address"
	case g.Status == running:
		in.State, in.Host, in.Reason = provider.Running, host, ""
	case host != "":
		in.State, in.Host = provider.Running, host
	}
	return in
}

func (p *machines) marked(m marks, state provider.State, reason string) provider.Instance {
	return provider.Instance{
		ID: p.account.Full(m.id()), Incarnation: m.incarnation, Marks: m.Marks, Created: time.Unix(m.created, 0), State: state, Reason: reason,
	}
}
