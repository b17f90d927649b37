package libvirt

import (
	"cmp"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"net/url"
	"path/filepath"
	"regexp"
	"slices"

	"github.com/proxyfleet/fleet/provider"
)

// Config holds the settings of a libvirt provider.
type Config struct {
	// Hosts are the hypervisors. At least one is required.
	Hosts []HostConfig `json:"hosts"`
	// Images are the base disks of machines. At least one is required.
	Images []Image `json:"images"`
	// MachineTypes are the sizes of machines. At least one is required.
	MachineTypes []MachineType `json:"machineTypes"`
	// DomainTypes lists domain types in order of preference: "kvm" for hardware virtualisation, "qemu" for slow emulation. Defaults to
	// "kvm" alone.
	DomainTypes []string `json:"domainTypes,omitempty"`
	// AddressSources lists where to find a machine's address, in order: "lease" is the DHCP server of a libvirt network, "agent" the
	// guest agent, which is then installed along with Squid, and "arp" the host's neighbour table.
	// Defaults to lease, arp, agent for kvm, and the reverse for kvm2.
	AddressSources []string `json:"addressSources,omitempty"`
	// Proxy is "squid" to set up the proxy through vendor-data, or "none" if the image or the user's cloud-init sets it up, including its
	// credentials. Defaults to "squid".
	Proxy string `json:"proxy,omitempty"`
	// AllowedClients are the networks that may use the proxies. Defaults to all networks; required for proxies without credentials.
	AllowedClients []netip.Prefix `json:"allowedClients,omitempty"`
	// AllowedDestinations are the private networks that proxies may reach. Defaults to none.
	AllowedDestinations []netip.Prefix `json:"allowedDestinations,omitempty"`
	// AllowMailPorts allows the mail ports 25, 465 and 587. Defaults to false.
	AllowMailPorts bool `json:"allowMailPorts,omitempty"`
}

// HostConfig is one hypervisor.
type HostConfig struct {
	// Name is the value of placement.zone: letters, digits, '.', '-' and '_'. It is part of instance IDs and must not change. Required.
	Name string `json:"name"`
	// Address is the SSH server's host and port. The port defaults to 22. A different host needs a new name: otherwise the machines of the
	// old one count as gone, and keep running. Required.
	Address string `json:"address"`
	// User is the SSH user. Required.
	User string `json:"user"`
	// KeyFile is the path of the user's private key, which has no passphrase. Required.
	KeyFile string `json:"keyFile"`
	// KnownHostsFile is the path of an OpenSSH known_hosts file. Required.
	KnownHostsFile string `json:"knownHostsFile"`
	// Pool is the storage pool for the images, disks and seeds of new machines. Defaults to "default".
	Pool string `json:"pool,omitempty"`
	// Network is the libvirt network that machines are connected to. Defaults to "default".
	Network string `json:"network,omitempty"`
	// Socket is the path of libvirtd's socket. Defaults to "/var/run/libvirt/libvirt-sock".
	Socket string `json:"socket,omitempty"`
	// URI is the URI of the libvirt connection. Defaults to "qemu:///system".
	URI string `json:"uri,omitempty"`
}

// Image is a base disk, qcow2 or raw, of a system with cloud-init.
type Image struct {
	// Name is the value of placement.image. Required.
	Name string `json:"name"`
	// URL is the http or https source of the image. It may hold a token: messages show only its host, and only the host of a redirect.
	// The server must send the size. Required.
	URL string `json:"url"`
	// SHA256 is the file's checksum, in hexadecimal. Required.
	SHA256 string `json:"sha256"`
	// Firmware is "efi" (without secure boot) or "bios". Defaults to "efi".
	Firmware string `json:"firmware,omitempty"`
}

// MachineType is a size of machines.
type MachineType struct {
	// Name is the value of placement.machineType. Required.
	Name string `json:"name"`
	// CPUs is the number of cores, 1 to 256. Required.
	CPUs uint `json:"cpus"`
	// MemoryMiB is how much memory a machine has, at least 64. Required.
	MemoryMiB uint `json:"memoryMiB"`
}

const (
	squid = "squid"
	none  = "none"
	efi   = "efi"
	bios  = "bios"
)

var (
	word   = regexp.MustCompile(`^[A-Za-z0-9][A-Za-z0-9._-]{0,62}$`)
	sha256 = regexp.MustCompile(`^[0-9a-f]{64}$`)
)

// withDefaults returns a copy of c with defaults filled in.
func (c Config) withDefaults(sources []string) Config {
	c.DomainTypes = orElse(c.DomainTypes, "kvm")
	c.AddressSources = orElse(c.AddressSources, sources...)
	c.Proxy = cmp.Or(c.Proxy, squid)
	c.Hosts, c.Images = slices.Clone(c.Hosts), slices.Clone(c.Images)
	for i := range c.Hosts {
		h := &c.Hosts[i]
		h.Pool = cmp.Or(h.Pool, "default")
		h.Network = cmp.Or(h.Network, "default")
		h.Socket = cmp.Or(h.Socket, "/var/run/libvirt/libvirt-sock")
		h.URI = cmp.Or(h.URI, "qemu:///system")
		if _, _, err := net.SplitHostPort(h.Address); err != nil && h.Address != "" {
			h.Address = net.JoinHostPort(h.Address, "22")
		}
	}
	for i := range c.Images {
		c.Images[i].Firmware = cmp.Or(c.Images[i].Firmware, efi)
	}
	return c
}

func orElse(values []string, otherwise ...string) []string {
	if len(values) == 0 {
		return otherwise
	}
	return values
}

// validate returns all problems of c.
func (c Config) validate() error {
	problems := slices.Concat(
		nameProblems("hosts", c.Hosts, func(h HostConfig) string { return h.Name }),
		nameProblems("images", c.Images, func(i Image) string { return i.Name }),
		nameProblems("machineTypes", c.MachineTypes, func(m MachineType) string { return m.Name }),
		oneOf("domainTypes", c.DomainTypes, "kvm", "qemu", "test"),
		oneOf("addressSources", c.AddressSources, Lease, Agent, ARP),
		oneOf("proxy", []string{c.Proxy}, squid, none),
	)
	for i, h := range c.Hosts {
		problems = append(problems, h.problems(fmt.Sprintf("hosts[%d]", i))...)
	}
	for i, image := range c.Images {
		problems = append(problems, image.problems(fmt.Sprintf("images[%d]", i))...)
	}
	for i, m := range c.MachineTypes {
		if m.CPUs < 1 || m.CPUs > 256 {
			problems = append(problems, fmt.Errorf("machineTypes[%d].cpus: want 1 to 256", i))
		}
		if m.MemoryMiB < 64 {
			problems = append(problems, fmt.Errorf("machineTypes[%d].memoryMiB: want at least 64", i))
		}
	}
	return errors.Join(problems...)
}

func (h HostConfig) problems(at string) []error {
	var problems []error
	required := func(field, value string) {
		if value == "" {
			problems = append(problems, fmt.Errorf("%s.%s: required", at, field))
		}
	}
	required("address", h.Address)
	required("user", h.User)
	required("keyFile", h.KeyFile)
	required("knownHostsFile", h.KnownHostsFile)
	if !filepath.IsAbs(h.Socket) {
		problems = append(problems, fmt.Errorf("%s.socket: want an absolute path", at))
	}
	return problems
}

func (i Image) problems(at string) []error {
	var problems []error
	if u, err := url.Parse(i.URL); err != nil || u.Host == "" || u.Scheme != "http" && u.Scheme != "https" || u.User != nil {
		problems = append(problems, fmt.Errorf("%s.url: want an http or https URL without credentials", at))
	}
	if !sha256.MatchString(i.SHA256) {
		problems = append(problems, fmt.Errorf("%s.sha256: want 64 hexadecimal digits in lower case", at))
	}
	return append(problems, oneOf(at+".firmware", []string{i.Firmware}, efi, bios)...)
}

// nameProblems finds invalid and duplicate names.
func nameProblems[T any](at string, all []T, name func(T) string) []error {
	var problems []error
	if len(all) == 0 {
		problems = append(problems, fmt.Errorf("%s: want at least one", at))
	}
	seen := map[string]bool{}
	for i, one := range all {
		switch name := name(one); {
		case !word.MatchString(name):
			problems = append(problems, fmt.Errorf("%s[%d].name: want 1 to 63 letters, digits, '.', '-' and '_'", at, i))
		case seen[name]:
			problems = append(problems, fmt.Errorf("%s[%d].name: another has it already", at, i))
		default:
			seen[name] = true
		}
	}
	return problems
}

func oneOf(at string, values []string, known ...string) []error {
	var problems []error
	for _, value := range values {
		if !slices.Contains(known, value) {
			problems = append(problems, fmt.Errorf("%s: %q is not known; want some of %q", at, value, known))
		}
	}
	return problems
}

// choose returns the entry with that name. The name may be empty if there is only one entry.
func choose[T any](op, field, name string, all []T, nameOf func(T) string) (T, error) {
	if name == "" && len(all) == 1 {
		return all[0], nil
	}
	var nothing T
	if name == "" {
		return nothing, provider.Missing(op, field)
	}
	i := slices.IndexFunc(all, func(one T) bool { return nameOf(one) == name })
	if i < 0 {
		return nothing, &provider.Error{Op: op, Class: provider.ErrPermanent, Reason: provider.UnsupportedField,
			Err: fmt.Errorf("%s: %q is not configured", field, name)}
	}
	return all[i], nil
}
