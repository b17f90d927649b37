package libvirt

import (
	"bytes"
	"net/netip"
	"strings"
	"testing"
)

// addSEVFirmware registers a firmware as current ovmf packages do for AMD SEV: without Secure Boot, and sorted before the plain one.
const addSEVFirmware = `set -e; all=/usr/share/qemu/firmware; copy=$(mktemp -d); cp $all/* $copy
	mount -t tmpfs tmpfs $all; mv $copy/* $all; rmdir $copy
	cp /usr/share/ovmf/OVMF.fd /run/OVMF.amdsev.fd
	echo '{"description": "SEV", "interface-types": ["uefi"], "mapping": {"device": "memory", "filename": "/run/OVMF.amdsev.fd"},
		"targets": [{"architecture": "x86_64", "machines": ["pc-q35-*"]}], "features": ["amd-sev"], "tags": []}' >$all/60-edk2-x86_64-amdsev.json`

func TestUEFIAvoidsSEVFirmware(t *testing.T) {
	host := realHost(t)
	shell(t, host, addSEVFirmware)
	defer shell(t, host, "umount /usr/share/qemu/firmware; rm /run/OVMF.amdsev.fd")
	p := withImage(t, host, func(c *Config) { c.Images[0].Firmware = efi })
	r := requestFor("uid-uefi")
	if _, err := settled(t, p, r); err != nil {
		t.Fatal(err)
	}
	defer remove(t, p, r)
	got := shell(t, host, "virsh dumpxml "+r.Name+" | grep -e '<loader' -e '<nvram'")
	if strings.Contains(got, "amdsev") || !strings.Contains(got, "OVMF_VARS_4M.fd") {
		t.Errorf("want ordinary firmware without enrolled keys, got:\n%s", got)
	}
}

func TestSeedInstallsTheAgentIfItIsAnAddressSource(t *testing.T) {
	for source, want := range map[string]bool{Agent: true, Lease: false} {
		c := Config{Proxy: squid, AddressSources: []string{ARP, source}, AllowedClients: []netip.Prefix{netip.MustParsePrefix("192.0.2.0/24")}}
		iso, err := c.seedISO(requestFor("uid-1"), "i-1")
		if got := bytes.Contains(iso, []byte("qemu-guest-agent")); err != nil || got != want {
			t.Errorf("with the source %s: installs the agent = %v, %v; want %v", source, got, err, want)
		}
	}
}
