package nocloud_test

import (
	"encoding/json"
	"net"
	"net/http"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/proxyfleet/fleet/internal/testbed/ec2test"
	"github.com/proxyfleet/fleet/internal/testbed/pvetest"
	"github.com/proxyfleet/fleet/nocloud"
	"github.com/proxyfleet/fleet/provider"
	"github.com/proxyfleet/fleet/provider/ec2"
	"github.com/proxyfleet/fleet/provider/proxmox"
	"github.com/proxyfleet/fleet/secret"
)

// The bytes that a provider sends to its backend make a proxy of a stock Debian.
func TestDebianBootsWhatProvidersSend(t *testing.T) {
	if os.Getenv("GUESTS") == "" {
		t.Skip("set GUESTS=1 to boot a Debian")
	}
	t.Run("proxmox", func(t *testing.T) {
		b, cluster := newBed(t), pvetest.New()
		b.create(t, proxmox.New, cluster.Serve(t), provider.Placement{Zone: "pve1", Image: pvetest.Image},
			"bootcmd: [systemctl stop qemu-guest-agent, dpkg --purge qemu-guest-agent]\n") // as in cloud images
		debian := b.becomesProxy(t, cluster.History()[0].Boot)
		if got := debian.run(t, "grep -c 'install qemu-guest-agent' /var/log/apt/history.log"); got != "1" {
			t.Errorf("the agent was installed %q times", got)
		}
		if got := b.virsh(t, "domifaddr", "debian", "--source", "agent"); !strings.Contains(got, debian.address) {
			t.Errorf("the agent reports %q, want %s", got, debian.address)
		}
	})
	t.Run("ec2", func(t *testing.T) {
		b, region := newBed(t), ec2test.New()
		b.create(t, ec2.New, region.Serve(t), provider.Placement{Zone: "us-east-1a", MachineType: "t3.micro", Image: ec2test.Image}, "")
		b.becomesProxy(t, build(t, nocloud.Seed{InstanceID: "i-1", UserData: secret.New(string(region.History()[0].Boot))}))
	})
}

// create asks a provider for the sample proxy, with more lines in the user's document.
func (b bed) create(t *testing.T, open provider.Constructor, config map[string]any, at provider.Placement, more string) {
	config["allowedDestinations"] = []string{b.Gateway + "/32"}
	raw, _ := json.Marshal(config)
	p, err := open(provider.Environment{Fleet: "f"}, raw)
	if err != nil {
		t.Fatal(err)
	}
	_, err = p.Create(t.Context(), provider.Request{
		Name: sample().Name, Port: sample().Port, Marks: provider.Marks{Fleet: "f", UID: "u", Hash: "h"}, Placement: at,
		Credentials: provider.Credentials{Username: sample().Username, Password: sample().Password},
		CloudInit:   secret.New(strings.TrimSuffix(b.userData(t, b.serve(t, packages)), awkward) + more),
	})
	if err != nil {
		t.Fatal(err)
	}
}

func (b bed) becomesProxy(t *testing.T, seed []byte) login {
	image := command(t, 20*time.Minute, "", "../hack/testenv/libvirt/full.sh")
	debian := b.start(t, guest{name: "debian", image: image, mebibytes: 1024, firmware: uefi}, seed)
	if got := debian.run(t, "cloud-init status --wait | tail -n 1; cat /root/greeting /root/ran"); got != "status: done\n"+greeting+"ran once" {
		t.Errorf("the boot left %q; cloud-init says:\n%s", got, debian.run(t, "tail -n 60 /var/log/cloud-init-output.log"))
	}
	b.tryProxy(t, net.JoinHostPort(debian.address, "3128"), b.serve(t, http.HandlerFunc(headers)))
	return debian
}
