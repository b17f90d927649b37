package nocloud_test

import (
	"encoding/json"
	"net"
	"net/http"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/proxyfleet/fleet/internal/testbed/ec2test"
	"github.com/proxyfleet/fleet/internal/testbed/pvetest"
	"github.com/proxyfleet/fleet/nocloud"
	"github.com/proxyfleet/fleet/provider"
	"github.com/proxyfleet/fleet/provider/ec2"
	"github.com/proxyfleet/fleet/provider/proxmox"
	"github.com/proxyfleet/fleet/secret"
)

// Cloud-init finds the documents in the compressed user data of EC2, and in the seed of Proxmox VE.
func TestCloudInitReadsWhatProvidersSend(t *testing.T) {
	const user = "#cloud-config\n# grüße 🦊\n"
	setup := part{"text/x-shellscript", []byte(vendorData(t, sample()).Reveal())}
	got := taken(t, secret.New(string(sentToEC2(t, user))))
	if diff := cmp.Diff([]part{setup, {"text/cloud-config", []byte(user)}}, got); diff != "" {
		t.Errorf("parts of EC2's user data (-want +got):\n%s", diff)
	}
	seed := files(t, sentToProxmox(t, user))
	withAgent := sample()
	withAgent.GuestAgent = true
	setup = part{setup.Kind, []byte(vendorData(t, withAgent).Reveal())}
	got = taken(t, secret.New(seed["vendor-data"]))
	if seed["user-data"] != user || !cmp.Equal(got, []part{setup}) {
		t.Errorf("the seed has the user-data %q and the vendor-data %q, want the set-up with the agent", seed["user-data"], got)
	}
}

// withoutAgent is cloud-config that makes the guest lack QEMU's agent, as cloud images do.
const withoutAgent = "bootcmd: [systemctl stop qemu-guest-agent, dpkg --purge qemu-guest-agent]\n"

// The bytes that a provider sends to its backend make a proxy of a stock Debian.
func TestDebianBootsWhatProvidersSend(t *testing.T) {
	if os.Getenv("GUESTS") == "" {
		t.Skip("set GUESTS=1 to boot a Debian")
	}
	t.Run("proxmox", func(t *testing.T) {
		b := newBed(t)
		debian := b.becomesProxy(t, sentToProxmox(t, b.userData(t, b.serve(t, packages))+withoutAgent, b.Gateway+"/32"))
		if got := debian.run(t, "grep -c 'install qemu-guest-agent' /var/log/apt/history.log"); got != "1" {
			t.Errorf("the agent was installed %q times", got)
		}
		if got := b.virsh(t, "domifaddr", "debian", "--source", "agent"); !strings.Contains(got, debian.address) {
			t.Errorf("the agent reports %q, want %s", got, debian.address)
		}
	})
	t.Run("ec2", func(t *testing.T) {
		b := newBed(t)
		sent := sentToEC2(t, strings.TrimSuffix(b.userData(t, b.serve(t, packages)), awkward), b.Gateway+"/32")
		b.becomesProxy(t, build(t, nocloud.Seed{InstanceID: "i-1", UserData: secret.New(string(sent))}))
	})
}

func sentToProxmox(t *testing.T, user string, destinations ...string) []byte {
	cluster := pvetest.New()
	create(t, proxmox.New, cluster.Serve(t), provider.Placement{Zone: "pve1", Image: pvetest.Image}, user, destinations)
	return cluster.History()[0].Boot
}

func sentToEC2(t *testing.T, user string, destinations ...string) []byte {
	region := ec2test.New()
	create(t, ec2.New, region.Serve(t), provider.Placement{Zone: "us-east-1a", MachineType: "t3.micro", Image: ec2test.Image}, user, destinations)
	return region.History()[0].Boot
}

// create asks a provider for the sample proxy with a user's document.
func create(t *testing.T, open provider.Constructor, config map[string]any, at provider.Placement, user string, destinations []string) {
	config["allowedDestinations"] = destinations
	raw, _ := json.Marshal(config)
	p, err := open(provider.Environment{Fleet: "f"}, raw)
	if err != nil {
		t.Fatal(err)
	}
	_, err = p.Create(t.Context(), provider.Request{
		Name: sample().Name, Port: sample().Port, Marks: provider.Marks{Fleet: "f", UID: "u", Hash: "h"}, Placement: at,
		Credentials: provider.Credentials{Username: sample().Username, Password: sample().Password},
		CloudInit:   secret.New(user),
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
