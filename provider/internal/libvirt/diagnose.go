package libvirt

import (
	"context"
	"encoding/xml"
	"errors"
	"slices"

	golibvirt "github.com/digitalocean/go-libvirt"
	"libvirt.org/go/libvirtxml"

	"github.com/proxyfleet/fleet/provider"
)

// Libvirt reports most storage and start failures under a few generic codes, with localised text. These functions find the cause by
// querying the host. If they find none, the error is unchanged.

// genericFailure returns the failed call if err has a generic code.
func genericFailure(err error) (Call, bool) {
	failed, isCall := errors.AsType[*CallError](err)
	e, isLibvirt := errors.AsType[golibvirt.Error](err)
	if _, known := errors.AsType[*provider.Error](err); known || !isCall || !isLibvirt || classify(e).reason != LibvirtError {
		return Call{}, false
	}
	return failed.Call, true
}

// diagnose classifies a failed create by the resource that is missing on the host.
func (c *Conn) diagnose(ctx context.Context, m machine, err error) error {
	what, ok := genericFailure(err)
	switch {
	case !ok:
		return err
	case what.Pool != "":
		return c.diagnosePool(ctx, err)
	case what.RPC != "DomainDefineXML" && what.RPC != "DomainCreate":
		return err
	case m.image.Firmware == efi && hasCode(err, golibvirt.ErrOperationFailed) && c.uefiMissing(ctx):
		return errorf(provider.ErrPermanent, FirmwareMissing, "the host has no UEFI for machines: %w", err)
	case what.RPC == "DomainDefineXML":
		return err
	case c.networkIsDown(ctx, m.host.Network):
		return errorf(provider.ErrTransient, NetworkDown, "network %s is not active: %w", m.host.Network, err)
	case c.memoryBelow(ctx, uint64(m.size.MemoryMiB)<<10):
		return errorf(provider.ErrQuotaExceeded, HostFull, "the host has less than %d MiB of memory left: %w", m.size.MemoryMiB, err)
	}
	return errorf(provider.ErrTransient, StartFailed, "the machine does not start: %w", err)
}

// diagnosePool classifies a failed storage call as PoolFull if the pool is full.
func (c *Conn) diagnosePool(ctx context.Context, err error) error {
	what, ok := genericFailure(err)
	if !ok {
		return err
	}
	pool, unknown := c.Pool(ctx, what.Pool)
	if unknown == nil {
		pool, _, unknown = c.Refresh(ctx, pool)
	}
	if unknown != nil || pool.Available >= seedRoom {
		return err
	}
	return errorf(provider.ErrQuotaExceeded, PoolFull, "pool %s has %d MiB left: %w", what.Pool, pool.Available>>20, err)
}

// uefiMissing reports whether the host is known to have no UEFI.
func (c *Conn) uefiMissing(ctx context.Context) bool {
	guest, err := c.Guests(ctx)
	if err != nil {
		return false
	}
	document, err := call(ctx, c, Call{RPC: "ConnectGetDomainCapabilities"}, func(l *golibvirt.Libvirt) (string, error) {
		return l.ConnectGetDomainCapabilities(nil, optional(guest.Name), optional(machineOf(guest)), nil, 0)
	})
	var capabilities libvirtxml.DomainCaps
	if err != nil || xml.Unmarshal([]byte(document), &capabilities) != nil || capabilities.OS == nil {
		return false
	}
	return !slices.ContainsFunc(capabilities.OS.Enums, func(e libvirtxml.DomainCapsEnum) bool {
		return e.Name == "firmware" && slices.Contains(e.Values, efi)
	})
}

// optional converts text to the protocol's optional string.
func optional(text string) golibvirt.OptString {
	if text == "" {
		return nil
	}
	return golibvirt.OptString{text}
}

// networkIsDown reports whether a network is known to be inactive.
func (c *Conn) networkIsDown(ctx context.Context, name string) bool {
	active, err := call(ctx, c, Call{RPC: "NetworkIsActive"}, func(l *golibvirt.Libvirt) (int32, error) {
		network, err := l.NetworkLookupByName(name)
		if err != nil {
			return 0, err
		}
		return l.NetworkIsActive(network)
	})
	return err == nil && active == 0
}

// memoryBelow reports whether the host is known to have less than need KiB of free and reclaimable memory.
func (c *Conn) memoryBelow(ctx context.Context, need uint64) bool {
	const wholeHost = -1
	stats, err := call(ctx, c, Call{RPC: "NodeGetMemoryStats"}, func(l *golibvirt.Libvirt) ([]golibvirt.NodeGetMemoryStats, error) {
		_, count, err := l.NodeGetMemoryStats(0, wholeHost, 0)
		if err != nil {
			return nil, err
		}
		stats, _, err := l.NodeGetMemoryStats(count, wholeHost, 0)
		return stats, err
	})
	var left uint64
	for _, s := range stats {
		if s.Field != "total" {
			left += s.Value
		}
	}
	return err == nil && len(stats) > 0 && left < need
}
