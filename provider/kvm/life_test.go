package kvm_test

import (
	"context"
	"fmt"
	"testing"

	"github.com/proxyfleet/fleet/provider"
	"github.com/proxyfleet/fleet/provider/internal/libvirt/libvirttest"
	"github.com/proxyfleet/fleet/secret"
)

func TestLifeOfAMachine(t *testing.T) { bed.Life(t, "bios") }

// QEMU pauses a machine whose disk is full. The provider reports the reason, so that the fleet replaces it.
func TestDiskFull(t *testing.T) {
	bed.Start(t)
	p := bed.Open(t, "fleet-full", bed.Config(t, libvirttest.ServeImage(t, bed.Image)))
	libvirttest.Run(t, p)
	r := libvirttest.Request("fleet-full", "uid-full")
	// The guest fills its disk, which is larger than the free space of the pool. The ballast only shortens that.
	r.CloudInit = secret.New("#cloud-config\nruncmd:\n- dd if=/dev/zero of=/dev/vda bs=1M conv=fsync\n")
	r.Placement.DiskSizeGb = 1
	in := libvirttest.Made(t, p, r)
	// The guest writes meanwhile, so dd may find the pool full.
	const ballast = `cd /var/lib/libvirt/images/fleet; free() { df --output=avail -m . | tail -1; }
		dd if=/dev/zero of=ballast bs=1M count=$(($(free) - 40)) status=none || [ $(free) -le 40 ]`
	if out, err := bed.Exec(t.Context(), "sh", "-c", ballast); err != nil {
		t.Fatal(err, out)
	}
	defer func() {
		_, _ = bed.Exec(context.WithoutCancel(t.Context()), "rm", "-f", "/var/lib/libvirt/images/fleet/ballast")
	}()
	libvirttest.Await(t, "the machine is paused", func() (_ bool, err error) {
		in, err = p.Get(t.Context(), libvirttest.RefOf(in))
		return in.State == provider.Stopped, fmt.Errorf("%s %s: %w", in.State, in.Reason, err)
	})
	if in.Reason != "DiskFull" {
		t.Errorf("the machine is stopped for %s: %s", in.Reason, in.Message)
	}
	if err := p.Delete(t.Context(), libvirttest.RefOf(in)); err != nil {
		t.Fatal(err)
	}
	bed.WantNothingOf(t, r.Name)
}
