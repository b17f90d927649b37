package proxmox

import (
	"cmp"
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"net/url"
	"regexp"
	"slices"
	"strings"

	"github.com/proxyfleet/fleet/provider"
	"github.com/proxyfleet/fleet/provider/internal/backend"
)

// volumeID has no comma, which would begin another option of the disk.
var volumeID = regexp.MustCompile(`^[A-Za-z][\w.-]*:[\w./+-]+$`)

// plan is a valid request with its defaults.
type plan struct {
	provider.Request
	marks marks
}

// Plan validates everything that needs no request.
func (p *machines) Plan(r provider.Request) (string, error) {
	planned, err := p.settings.plan(r)
	if err != nil {
		return "", err
	}
	return planned.marks.id(), nil
}

func (s settings) plan(r provider.Request) (plan, error) {
	at := &r.Placement
	if len(s.Nodes) == 1 {
		at.Zone = cmp.Or(at.Zone, s.Nodes[0])
	}
	if len(s.MachineTypes) == 1 {
		at.MachineType = cmp.Or(at.MachineType, s.MachineTypes[0].Name)
	}
	if err := s.access.Missing("plan", r); err != nil {
		return plan{}, err
	}
	var p backend.Problems
	p.Want(slices.Contains(s.Nodes, at.Zone), "placement.zone: want one of the nodes "+strings.Join(s.Nodes, ", "))
	p.Want(s.machineType(at.MachineType) >= 0, "placement.machineType: want one of the provider's machineTypes")
	p.Want(volumeID.MatchString(at.Image), "placement.image: want a volume, such as proxyfleet:import/debian-13.qcow2")
	p.Want(at.DiskSizeGb == 0, "placement.diskSizeGb: remove it; a disk has the size of its image, which qemu-img resize changes")
	for _, mark := range []string{r.Name, r.Marks.UID, r.Marks.Hash} { // the marks are empty during validation
		p.Want(mark == "" || tagValue.MatchString(mark), "name, uid and hash: want at most 63 lower-case letters, digits, '-' and '_'")
	}
	p.Add(s.access.Validate(r))
	sum := sha256.Sum256([]byte(r.Name))
	id := vmid(s.MinVMID) + vmid(binary.BigEndian.Uint64(sum[:])%uint64(s.MaxVMID-s.MinVMID+1))
	return plan{r, marks{Marks: r.Marks, vmid: id, name: r.Name}}, p.Unsupported("plan")
}

// parameters returns the request that creates, marks and starts a machine.
func (s settings) parameters(p plan) url.Values {
	size := s.MachineTypes[s.machineType(p.Placement.MachineType)]
	network := "virtio=" + p.marks.mac() + ",bridge=" + s.Bridge
	if s.VLAN != 0 {
		network += fmt.Sprintf(",tag=%d", s.VLAN)
	}
	return url.Values{
		"vmid":        {p.marks.vmid.String()},
		"name":        {p.Name},
		"tags":        {p.marks.tags()},
		"description": {"A forward proxy of the fleet " + p.Marks.Fleet + ", kept by proxyfleet. Do not edit its pf- tags."},
		"smbios1":     {"uuid=" + p.marks.incarnation},
		"ostype":      {"l26"},
		"cores":       {fmt.Sprint(size.CPUs)},
		"memory":      {fmt.Sprint(size.MemoryMiB)},
		"scsihw":      {"virtio-scsi-pci"},
		"scsi0":       {s.Storage + ":0,import-from=" + p.Placement.Image},
		"scsi1":       {s.seedVolume(p.marks) + ",media=cdrom"}, // cloud kernels may lack drivers for IDE
		"boot":        {"order=scsi0"},
		"net0":        {network},
		"serial0":     {"socket"}, // the console of cloud images
		"agent":       {"1"},
		"onboot":      {"1"},
		"start":       {"1"},
	}
}
