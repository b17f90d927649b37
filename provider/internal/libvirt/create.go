package libvirt

import (
	"bytes"
	"context"
	"slices"
	"strings"
	"time"

	golibvirt "github.com/digitalocean/go-libvirt"
	"libvirt.org/go/libvirtxml"

	"github.com/proxyfleet/fleet/provider"
)

// Create defines the domain first, which claims the name and stores the marks in one call. It recreates the disk and the seed before
// each start, so leftovers of an earlier attempt do not matter.
func (p *Provider) Create(ctx context.Context, r provider.Request) (in provider.Instance, _ error) {
	const op = "create"
	m, err := p.config.machine(op, r)
	if err != nil {
		return in, err
	}
	unlock, err := p.names.lock(ctx, m.id())
	if err != nil {
		return in, p.failure(ctx, op, err)
	}
	defer unlock()
	err = p.onHost(ctx, op, m.host.Name, func(c *Conn) error {
		in, err = p.create(ctx, c, m)
		return c.diagnose(ctx, m, err)
	})
	if err != nil {
		return provider.Instance{}, err
	}
	return in, nil
}

func (p *Provider) create(ctx context.Context, c *Conn, m machine) (provider.Instance, error) {
	d, has, err := p.named(ctx, c, m.request.Name)
	switch {
	case hasCode(err, golibvirt.ErrNoDomain):
		return p.build(ctx, c, m, nil)
	case err != nil:
		return provider.Instance{}, err
	case has.Fleet != m.request.Marks.Fleet || has.UID != m.request.Marks.UID:
		return provider.Instance{}, errorf(provider.ErrPermanent, provider.NameTaken, "the domain %s has another owner: its marks are not those of this proxy", d.Name)
	}
	condition, err := c.State(ctx, d)
	if err != nil {
		return provider.Instance{}, err
	}
	if condition.neverStarted() && has.Hash == m.request.Marks.Hash {
		return p.resume(ctx, c, m, &built{d, has})
	}
	return p.observe(ctx, c, d, has)
}

// built is a domain that is defined and never ran.
type built struct {
	domain Domain
	marks  marks
}

// resume continues with a domain that never ran. It redefines the domain unless its marks name the configured pool: another pool may
// no longer have the image, and AppArmor blocks the definitions of the first release, which name none.
func (p *Provider) resume(ctx context.Context, c *Conn, m machine, b *built) (provider.Instance, error) {
	if b.marks.Pool == m.host.Pool {
		return p.build(ctx, c, m, b)
	}
	if err := p.delete(ctx, c, b.domain, b.marks.Pool); err != nil {
		return provider.Instance{}, err
	}
	return p.build(ctx, c, m, nil)
}

// build creates the missing parts of a machine and starts it.
func (p *Provider) build(ctx context.Context, c *Conn, m machine, b *built) (provider.Instance, error) {
	pool, err := p.pool(ctx, c, m.host.Pool)
	if err != nil {
		return provider.Instance{}, err
	}
	image, ok, err := c.image(ctx, pool, m.image)
	if err != nil {
		return provider.Instance{}, err
	}
	size, err := m.diskSize(image)
	if err != nil {
		return provider.Instance{}, err
	}
	room, err := p.room(pool, m, size)
	if err != nil {
		return provider.Instance{}, err
	}
	if !ok {
		return p.requestImage(m, room)
	}
	fresh := b == nil
	if fresh {
		if b, err = p.define(ctx, c, m, image); err != nil {
			return provider.Instance{}, err
		}
	}
	if err = p.createVolumes(ctx, c, m, pool, b, overlay(m.disk(), size, image)); err == nil {
		err = c.Start(ctx, b.domain)
	}
	if err != nil && fresh {
		p.undo(ctx, c, b)
	}
	if err != nil {
		return provider.Instance{}, err
	}
	return provider.Instance{ID: m.id(), Incarnation: incarnation(b.domain), Marks: b.marks.Marks, Created: b.marks.Created, State: provider.Provisioning}, nil
}

// undo removes the domain of a failed create, which the fleet would otherwise replace as Stopped. It leaves the domain to the next
// call if the host no longer answers or another leader has started it.
func (p *Provider) undo(ctx context.Context, c *Conn, b *built) {
	select {
	case <-c.Closed():
		return
	default:
	}
	condition, err := c.State(ctx, b.domain)
	if err == nil && condition.neverStarted() {
		err = p.delete(ctx, c, b.domain, b.marks.Pool)
	}
	if err != nil {
		p.logger.WarnContext(ctx, "leftovers of a failed create not removed", "host", c.host.Name, "domain", b.domain.Name, "error", err)
	}
}

// requestImage starts or continues the image's transfer, and returns its progress as an instance. The pool must have room bytes left
// afterwards.
func (p *Provider) requestImage(m machine, room uint64) (provider.Instance, error) {
	progress, err := p.images.request(m.host, m.image, room)
	if err != nil {
		return provider.Instance{}, err
	}
	return provider.Instance{ID: m.id(), Marks: m.request.Marks, State: provider.Provisioning, Reason: ImageTransfer, Message: progress}, nil
}

// pool returns a running pool, with refreshed free space if the policy checks it. For a busy pool the last known value suffices.
func (p *Provider) pool(ctx context.Context, c *Conn, name string) (Pool, error) {
	pool, err := c.runningPool(ctx, name)
	if err == nil && p.policy.CheckRoom {
		pool, _, err = c.Refresh(ctx, pool)
	}
	return pool, err
}

// seedRoom is an upper bound on the size of a seed.
const seedRoom = 16 << 20

// room returns the space for a disk and a seed, or an error if the pool has less. It returns 0 unless the policy checks space.
func (p *Provider) room(pool Pool, m machine, disk uint64) (uint64, error) {
	if !p.policy.CheckRoom {
		return 0, nil
	}
	need := disk + seedRoom
	if need > pool.Available {
		return 0, errorf(provider.ErrQuotaExceeded, PoolFull, "pool %s has %d MiB left, and %d are needed", m.host.Pool, pool.Available>>20, need>>20)
	}
	return need, nil
}

// diskSize returns the requested size, or else the image's if that is known.
func (m machine) diskSize(image libvirtxml.StorageVolume) (uint64, error) {
	size := uint64(m.request.Placement.DiskSizeGb) << 30
	if image.Capacity == nil {
		return size, nil
	}
	if size > 0 && size < image.Capacity.Value {
		return 0, errorf(provider.ErrPermanent, provider.UnsupportedField, "placement.diskSizeGb: image %s needs a disk of %d bytes", m.image.Name, image.Capacity.Value)
	}
	return max(size, image.Capacity.Value), nil
}

// define defines the domain. If another process was faster, the next Create finds its domain.
func (p *Provider) define(ctx context.Context, c *Conn, m machine, image libvirtxml.StorageVolume) (*built, error) {
	guest, err := c.Guests(ctx)
	if err != nil {
		return nil, err
	}
	domainType, err := p.domainType(guest)
	if err != nil {
		return nil, err
	}
	has := marks{Marks: m.request.Marks, Created: time.Now().UTC().Truncate(time.Second), Pool: m.host.Pool}
	d, err := c.Define(ctx, m.definition(domainType, guest, image, has.document(p.policy.Namespace)))
	if err != nil {
		return nil, err
	}
	return &built{d, has}, nil
}

// domainType returns the first configured type that the host offers.
func (p *Provider) domainType(guest libvirtxml.CapsGuestArch) (string, error) {
	var offered []string
	for _, d := range guest.Domains {
		offered = append(offered, d.Type)
	}
	for _, wanted := range p.config.DomainTypes {
		if slices.Contains(offered, wanted) {
			return wanted, nil
		}
	}
	return "", errorf(provider.ErrPermanent, NoDomainType, "the host offers the domain types %s, and the configuration wants %s",
		strings.Join(offered, ", "), strings.Join(p.config.DomainTypes, ", "))
}

// createVolumes creates the disk and the seed, replacing volumes with their names.
func (p *Provider) createVolumes(ctx context.Context, c *Conn, m machine, pool Pool, b *built, disk libvirtxml.StorageVolume) error {
	iso, err := p.config.seedISO(m.request, incarnation(b.domain))
	if err != nil {
		return err
	}
	for _, v := range []libvirtxml.StorageVolume{disk, blankVolume(m.seed(), uint64(len(iso)))} {
		if err := c.DeleteVolume(ctx, pool, v.Name); err != nil {
			return err
		}
		if err := c.CreateVolume(ctx, pool, v); err != nil {
			return err
		}
	}
	return c.Upload(ctx, pool, m.seed(), bytes.NewReader(iso), uint64(len(iso)), p.policy.Budgets.Seed)
}
