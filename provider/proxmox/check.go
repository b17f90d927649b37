package proxmox

import (
	"context"
	"slices"
	"strings"
	"sync"

	"github.com/proxyfleet/fleet/provider"
	"github.com/proxyfleet/fleet/provider/internal/backend"
)

// Check tests the token and its privileges, and for each node that it is online and has both storages.
func (p *machines) Check(ctx context.Context) []provider.TargetStatus {
	c, err := p.connect(ctx)
	if err == nil {
		err = p.checkPrivileges(ctx, c)
	}
	all := make([]provider.TargetStatus, len(p.settings.Nodes))
	var group sync.WaitGroup
	for i, node := range p.settings.Nodes {
		if err != nil {
			all[i] = backend.Status(ctx, node, err)
			continue
		}
		group.Go(func() { all[i] = backend.Status(ctx, node, p.checkNode(ctx, c, node)) })
	}
	group.Wait()
	return all
}

func (p *machines) checkPrivileges(ctx context.Context, c *client) error {
	err := c.require(ctx, "/vms", "VM.Allocate", "VM.PowerMgmt", "VM.GuestAgent.Audit",
		"VM.Config.CPU", "VM.Config.Disk", "VM.Config.HWType", "VM.Config.Memory", "VM.Config.Network", "VM.Config.Options")
	if err != nil {
		return err
	}
	if err := c.require(ctx, "/storage/"+p.settings.Storage, "Datastore.AllocateSpace"); err != nil {
		return err
	}
	return c.require(ctx, "/storage/"+p.settings.SeedStorage, "Datastore.Allocate", "Datastore.AllocateTemplate", "Datastore.Audit")
}

func (p *machines) checkNode(ctx context.Context, c *client, node string) error {
	if err := c.reaches(node); err != nil {
		return err
	}
	type storage struct {
		Storage, Content string
		Active           flag
	}
	var all []storage
	if err := c.get(ctx, route("nodes", node, "storage"), nil, &all); err != nil {
		return err
	}
	for _, want := range []storage{{Storage: p.settings.Storage, Content: "images"}, {Storage: p.settings.SeedStorage, Content: "iso"}} {
		if !slices.ContainsFunc(all, func(s storage) bool {
			return s.Storage == want.Storage && bool(s.Active) && slices.Contains(strings.Split(s.Content, ","), want.Content)
		}) {
			return backend.Errorf(provider.ErrPermanent, storageUnavailable, "no active storage %s with the content type %s", want.Storage, want.Content)
		}
	}
	return nil
}
