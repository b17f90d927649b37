package libvirt

import (
	"errors"
	"fmt"
	"path"
	"slices"
	"strings"

	"libvirt.org/go/libvirtxml"

	"github.com/proxyfleet/fleet/nocloud"
	"github.com/proxyfleet/fleet/provider"
)

// machine is a request with the configuration entries that it names.
type machine struct {
	request provider.Request
	host    HostConfig
	image   Image
	size    MachineType
}

// machine resolves and validates a request without contacting a host.
func (c Config) machine(op string, r provider.Request) (machine, error) {
	host, err := choose(op, "placement.zone", r.Placement.Zone, c.Hosts, func(h HostConfig) string { return h.Name })
	if err != nil {
		return machine{}, err
	}
	size, err := choose(op, "placement.machineType", r.Placement.MachineType, c.MachineTypes, func(m MachineType) string { return m.Name })
	if err != nil {
		return machine{}, err
	}
	image, err := choose(op, "placement.image", r.Placement.Image, c.Images, func(i Image) string { return i.Name })
	if err != nil {
		return machine{}, err
	}
	if gib := r.Placement.DiskSizeGb; gib < 0 || gib > maxDisk {
		return machine{}, provider.Unsupported(op, "placement.diskSizeGb")
	}
	m := machine{request: r, host: host, image: image, size: size}
	if c.Proxy == squid {
		if err := c.squid(r).Validate(); err != nil {
			return machine{}, &provider.Error{Op: op, Class: provider.ErrPermanent, Reason: provider.UnsupportedField,
				Err: fmt.Errorf("credentials: %w", err)}
		}
	}
	return m, nil
}

// maxDisk is the largest disk in GiB.
const maxDisk = 64 << 10

func (m machine) id() string      { return idOf(m.host.Name, m.request.Name) }
func (m machine) disk() string    { return diskOf(m.request.Name) }
func (m machine) seed() string    { return seedOf(m.request.Name) }
func idOf(host, n string) string  { return "hosts/" + host + "/domains/" + n }
func diskOf(domain string) string { return domain + ".qcow2" }
func seedOf(domain string) string { return domain + "-seed.iso" }

// squid returns the Squid settings for r.
func (c Config) squid(r provider.Request) nocloud.Proxy {
	return nocloud.Proxy{
		Name: r.Name, Port: r.Port,
		Username: r.Credentials.Username, Password: r.Credentials.Password,
		AllowedClients: c.AllowedClients, AllowedDestinations: c.AllowedDestinations, AllowMailPorts: c.AllowMailPorts,
		GuestAgent: slices.Contains(c.AddressSources, Agent), // cloud images lack it, and a bridge has no other source
	}
}

// seedISO builds the cloud-init disk, with the incarnation as its instance ID. Invalid input is a permanent error; a failure of the
// temporary files is transient.
func (c Config) seedISO(r provider.Request, incarnation string) ([]byte, error) {
	seed := nocloud.Seed{InstanceID: incarnation, Hostname: r.Name, UserData: r.CloudInit}
	var err error
	if c.Proxy == squid {
		seed.VendorData, err = nocloud.VendorData(c.squid(r))
	}
	if err = errors.Join(err, seed.Validate()); err != nil {
		return nil, errorf(provider.ErrPermanent, provider.UnsupportedField, "cloudInit: %w", err)
	}
	iso, err := seed.ISO()
	if err != nil {
		return nil, errorf(provider.ErrTransient, SeedFailed, "%w", err)
	}
	return iso, nil
}

// definition returns the machine's domain XML for a host with that guest architecture and image volume.
func (m machine) definition(domainType string, guest libvirtxml.CapsGuestArch, image libvirtxml.StorageVolume, metadata string) libvirtxml.Domain {
	d := libvirtxml.Domain{
		Type:       domainType,
		Name:       m.request.Name,
		Metadata:   &libvirtxml.DomainMetadata{XML: metadata},
		Memory:     &libvirtxml.DomainMemory{Unit: "MiB", Value: m.size.MemoryMiB},
		VCPU:       &libvirtxml.DomainVCPU{Value: m.size.CPUs},
		OS:         m.bootFrom(guest),
		Features:   &libvirtxml.DomainFeatureList{ACPI: &libvirtxml.DomainFeature{}},
		Clock:      &libvirtxml.DomainClock{Offset: "utc"},
		OnPoweroff: "destroy", OnReboot: "restart", OnCrash: "destroy",
		Devices: m.devices(image),
	}
	if domainType == "kvm" {
		d.CPU = &libvirtxml.DomainCPU{Mode: cpuMode(guest.Name)}
	}
	return d
}

// cpuMode is how a machine gets the features of its host's CPU. Libvirt refuses host-model on ARM.
func cpuMode(arch string) string {
	if arch == "aarch64" || strings.HasPrefix(arch, "arm") {
		return "host-passthrough"
	}
	return "host-model"
}

func (m machine) bootFrom(guest libvirtxml.CapsGuestArch) *libvirtxml.DomainOS {
	os := &libvirtxml.DomainOS{
		Type:        &libvirtxml.DomainOSType{Type: "hvm", Arch: guest.Name, Machine: machineOf(guest)},
		BootDevices: []libvirtxml.DomainBootDevice{{Dev: "hd"}},
	}
	if m.image.Firmware == efi {
		os.Firmware = "efi"
		// Without keys, Secure Boot is off. Asking for firmware without that feature would select the build for AMD SEV.
		os.FirmwareInfo = &libvirtxml.DomainOSFirmwareInfo{Features: []libvirtxml.DomainOSFirmwareFeature{{Enabled: "no", Name: "enrolled-keys"}}}
	}
	return os
}

// machineOf returns the unversioned machine type, or "" for the host's default.
func machineOf(guest libvirtxml.CapsGuestArch) string {
	for _, board := range []string{"q35", "virt"} {
		if slices.ContainsFunc(guest.Machines, func(m libvirtxml.CapsGuestMachine) bool { return m.Name == board }) {
			return board
		}
	}
	return ""
}

// devices returns the machine's devices. The seed is on virtio-scsi, because cloud kernels may have no other CD-ROM driver.
func (m machine) devices(image libvirtxml.StorageVolume) *libvirtxml.DomainDeviceList {
	return &libvirtxml.DomainDeviceList{
		Controllers: []libvirtxml.DomainController{{Type: "scsi", Model: "virtio-scsi"}},
		Disks: []libvirtxml.DomainDisk{
			{
				Device: "disk", Source: m.volume(image, m.disk()), BackingStore: backing(image),
				Driver: &libvirtxml.DomainDiskDriver{Name: "qemu", Type: "qcow2", Discard: "unmap"},
				Target: &libvirtxml.DomainDiskTarget{Dev: "vda", Bus: "virtio"},
			},
			{
				Device: "cdrom", Source: m.volume(image, m.seed()), ReadOnly: &libvirtxml.DomainDiskReadOnly{},
				Driver: &libvirtxml.DomainDiskDriver{Name: "qemu", Type: "raw"},
				Target: &libvirtxml.DomainDiskTarget{Dev: "sda", Bus: "scsi"},
			},
		},
		// Libvirt draws a new MAC address for each machine, so that none gets the DHCP lease of its predecessor.
		Interfaces: []libvirtxml.DomainInterface{{
			Source: &libvirtxml.DomainInterfaceSource{Network: &libvirtxml.DomainInterfaceSourceNetwork{Network: m.host.Network}},
			Model:  &libvirtxml.DomainInterfaceModel{Type: "virtio"},
		}},
		Serials:  []libvirtxml.DomainSerial{{Source: &libvirtxml.DomainChardevSource{Pty: &libvirtxml.DomainChardevSourcePty{}}}},
		Consoles: []libvirtxml.DomainConsole{{Source: &libvirtxml.DomainChardevSource{Pty: &libvirtxml.DomainChardevSourcePty{}}}},
		Channels: []libvirtxml.DomainChannel{{
			Source: &libvirtxml.DomainChardevSource{UNIX: &libvirtxml.DomainChardevSourceUNIX{}},
			Target: &libvirtxml.DomainChannelTarget{VirtIO: &libvirtxml.DomainChannelTargetVirtIO{Name: "org.qemu.guest_agent.0"}},
		}},
		RNGs: []libvirtxml.DomainRNG{{
			Model:   "virtio",
			Backend: &libvirtxml.DomainRNGBackend{Random: &libvirtxml.DomainRNGBackendRandom{Device: "/dev/urandom"}},
		}},
	}
}

// volume returns the disk source for a volume in the image's pool. Libvirt writes the AppArmor profile before it resolves volumes, so
// files and block devices are named by path. All volumes of such a pool share one directory.
func (m machine) volume(image libvirtxml.StorageVolume, name string) *libvirtxml.DomainDiskSource {
	at := path.Join(path.Dir(image.Target.Path), name)
	switch image.Type {
	case "file":
		return &libvirtxml.DomainDiskSource{File: &libvirtxml.DomainDiskSourceFile{File: at}}
	case "block":
		return &libvirtxml.DomainDiskSource{Block: &libvirtxml.DomainDiskSourceBlock{Dev: at}}
	}
	return &libvirtxml.DomainDiskSource{Volume: &libvirtxml.DomainDiskSourceVolume{Pool: m.host.Pool, Volume: name}}
}

// backing declares the image under an overlay. Otherwise virt-aa-helper must read both files, which its own profile forbids in most
// directories, and it omits the image.
func backing(image libvirtxml.StorageVolume) *libvirtxml.DomainDiskBackingStore {
	if image.Type != "file" {
		return nil
	}
	return &libvirtxml.DomainDiskBackingStore{
		Format:       &libvirtxml.DomainDiskFormat{Type: formatOf(image)},
		Source:       &libvirtxml.DomainDiskSource{File: &libvirtxml.DomainDiskSourceFile{File: image.Target.Path}},
		BackingStore: &libvirtxml.DomainDiskBackingStore{}, // the image is complete in itself
	}
}

// volumePool returns the pool that the definition of a domain names for its disk, or "" where the disk is named by its path.
func volumePool(d libvirtxml.Domain) string {
	if d.Devices == nil {
		return ""
	}
	for _, disk := range d.Devices.Disks {
		if s := disk.Source; s != nil && s.Volume != nil && s.Volume.Volume == diskOf(d.Name) {
			return s.Volume.Pool
		}
	}
	return ""
}
