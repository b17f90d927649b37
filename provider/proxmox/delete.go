package proxmox

import (
	"cmp"
	"context"
	"net/http"
	"net/url"
	"time"

	"github.com/proxyfleet/fleet/provider"
	"github.com/proxyfleet/fleet/provider/internal/backend"
)

// Delete stops the machine and removes it. The API addresses a machine by its VMID alone, which the successor shares, so
// each step directly follows a comparison of the incarnation.
func (p *machines) Delete(ctx context.Context, ref provider.Ref) error {
	id, err := p.parseID(ctx, ref.ID)
	if err != nil {
		return backend.Finish(ctx, "delete", err)
	}
	defer p.cache.update(id, func(e *entry) { e.asked = time.Time{} }) // the next Get asks the node
	return backend.Finish(ctx, "delete", repeat(ctx, func() (bool, error) {
		c, g, err := p.find(ctx, id)
		if err != nil || g.undecided() {
			return g.Lock == lockDestroyed, err
		}
		m := g.marks()
		ref.Incarnation = cmp.Or(ref.Incarnation, m.incarnation)
		switch {
		case !p.owns(m, ref.UID) || m.incarnation != ref.Incarnation:
			return true, nil
		case g.held():
			return false, g.lockError()
		case g.Status != stopped:
			return false, c.stop(ctx, g)
		}
		return p.destroy(ctx, c, g)
	}))
}

func (c *client) stop(ctx context.Context, g guest) error {
	var task upid
	if err := c.call(ctx, http.MethodPost, g.route("status", "stop"), nil, &task); err != nil {
		return err
	}
	return c.await(ctx, task)
}

// destroy removes a stopped machine and its seed, unless a task may still start it. It reports whether the removal has at least begun.
//
// It waits for the task, which alone shows a failure. It does not ask for destroy-unreferenced-disks: that search fails if any storage
// of the node is offline.
func (p *machines) destroy(ctx context.Context, c *client, g guest) (bool, error) {
	in, err := p.observeHalted(ctx, c, g)
	if err != nil || in.State != provider.Stopped {
		return in.State == provider.Terminating, err
	}
	var task upid
	if err := c.call(ctx, http.MethodDelete, g.route(), url.Values{"purge": {"1"}}, &task); err != nil {
		return false, err
	}
	if err := c.await(ctx, task); err != nil {
		return false, err
	}
	_ = p.deleteSeed(ctx, c, g.Node, g.marks()) // Run tries again, and reports a failure
	return true, nil
}
