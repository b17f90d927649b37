package proxmox

import (
	"context"
	"errors"
	"net/http"
	"time"

	"github.com/google/uuid"

	"github.com/proxyfleet/fleet/provider"
	"github.com/proxyfleet/fleet/provider/internal/backend"
)

// Create uploads the seed and starts the task that imports the disk and boots the machine.
func (p *machines) Create(ctx context.Context, r provider.Request) (provider.Instance, error) {
	in, err := p.create(ctx, r)
	return in, backend.Finish(ctx, "create", err)
}

func (p *machines) create(ctx context.Context, r provider.Request) (provider.Instance, error) {
	planned, err := p.settings.plan(r)
	if err != nil {
		return provider.Instance{}, err
	}
	c, g, err := p.find(ctx, planned.marks.vmid)
	if err != nil {
		return provider.Instance{}, err
	}
	if !g.exists() {
		in, err := p.submit(ctx, c, planned)
		if err == nil {
			return in, nil
		}
		// A taken VMID has the same status as other failures, and a lost response has none.
		if c, g, _ = p.find(ctx, planned.marks.vmid); !g.exists() {
			return provider.Instance{}, err
		}
	}
	in, err := p.observe(ctx, c, g, p.cache.get(g.VMID).planned, r.Marks.UID)
	if errors.Is(err, provider.ErrNotFound) {
		err = backend.Errorf(provider.ErrPermanent, provider.NameTaken,
			"the VMID %d on %s has another owner: rename the proxy, or change minVMID or maxVMID", g.VMID, g.Node)
	}
	return in, err
}

// submit creates a new incarnation. After an error its seed stays for Run to collect, because the create may still take effect.
func (p *machines) submit(ctx context.Context, c *client, planned plan) (provider.Instance, error) {
	planned.marks.incarnation, planned.marks.created = uuid.NewString(), time.Now().Unix()
	g := guest{VMID: planned.marks.vmid, Type: qemu, Node: planned.Placement.Zone}
	p.cache.update(g.VMID, func(e *entry) { *e = entry{} })
	if err := c.reaches(g.Node); err != nil {
		return provider.Instance{}, err
	}
	if err := p.uploadSeed(ctx, c, planned); err != nil {
		return provider.Instance{}, err
	}
	var task upid
	if err := c.call(ctx, http.MethodPost, route("nodes", g.Node, qemu), p.settings.parameters(planned), &task); err != nil {
		return provider.Instance{}, err
	}
	p.cache.update(g.VMID, func(e *entry) { *e = entry{guest: g, task: task, planned: planned.marks} })
	return p.marked(planned.marks, provider.Provisioning, importing), nil
}
