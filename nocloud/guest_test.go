package nocloud_test

import (
	"bytes"
	"context"
	"crypto/sha256"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/proxyfleet/fleet/internal/testbed/hypervisor"
	"github.com/proxyfleet/fleet/internal/testbed/poll"
	"github.com/proxyfleet/fleet/internal/testbed/testenv"
	"github.com/proxyfleet/fleet/nocloud"
	"github.com/proxyfleet/fleet/secret"
)

// awkward is text that is easily corrupted: letters beyond ASCII, both kinds of line ends, and a size above the limit of most
// clouds. Each line is a comment, for YAML and for a shell.
var awkward = strings.Repeat("# grüße, 你好, 🦊\r\n# \ttab, and blanks at the end  \n", 4000)

// A kernel reads the disk as it was written. The guest is a small one, which runs a script as cloud-init does.
func TestKernelReadsSeedUnchanged(t *testing.T) {
	b := newBed(t)
	script := "#!/bin/sh\ncd /run/cidata\nfor f in *-*; do echo \"sum $(sha256sum <$f) $f\"; done\necho all summed\nexit\n" + awkward
	vendor, network := "#cloud-config\r\n"+awkward, "version: 2\n"+awkward
	seed := nocloud.Seed{InstanceID: "i-1", UserData: secret.New(script), VendorData: secret.New(vendor), NetworkConfig: network}
	want := map[string]string{}
	for name, content := range map[string]string{
		"meta-data": "instance-id: \"i-1\"\n", "user-data": script, "vendor-data": vendor, "network-config": network,
	} {
		want[name] = fmt.Sprintf("%x", sha256.Sum256([]byte(content)))
	}

	image, err := hypervisor.Image(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	console := b.boot(t, guest{name: "tiny", image: image, mebibytes: 256, firmware: bios}, build(t, seed))
	poll.Within(t, 5*time.Minute, func() string {
		if said := console.read(); !strings.Contains(said, "all summed") {
			return "the console shows: " + said
		}
		return ""
	})
	got := map[string]string{}
	for _, line := range regexp.MustCompile(`sum ([0-9a-f]{64})  - (\S+)`).FindAllStringSubmatch(console.read(), -1) {
		got[line[2]] = line[1]
	}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("digests of the files that the guest reads (-want +got):\n%s", diff)
	}
}

// A stock Debian with the real cloud-init becomes the described proxy, and also runs the user's document. The test takes minutes,
// so it runs only if GUESTS is set.
func TestDebianBecomesProxy(t *testing.T) {
	if os.Getenv("GUESTS") == "" {
		t.Skip("set GUESTS=1 to boot a Debian")
	}
	b := newBed(t)
	image := command(t, 20*time.Minute, "", "../hack/testenv/libvirt/full.sh")
	mirror := b.serve(t, packages)
	target := b.serve(t, http.HandlerFunc(headers))
	p := sample()
	p.AllowedDestinations = prefixes(b.Gateway + "/32")
	setup := vendorData(t, p)
	user := b.userData(t, mirror)
	debian := b.start(t, guest{name: "debian", image: image, mebibytes: 1024, firmware: uefi}, build(t, nocloud.Seed{
		InstanceID: "proxy-kq3v7y2m5n4x6z7a", Hostname: "proxy-1", UserData: secret.New(user), VendorData: setup,
		NetworkConfig: "version: 2\nethernets: {all: {match: {name: \"e*\"}, dhcp4: true}}\n",
	}))

	for _, c := range []struct{ name, command, want string }{
		{"cloud-init ends well", "cloud-init status --wait | tail -n 1", "status: done"},
		{"its source is the disk", "cut -d' ' -f2 /var/lib/cloud/instance/datasource", "DataSourceNoCloud"},
		{"nothing went wrong", "python3 -c 'import json; print(json.load(open(\"/run/cloud-init/result.json\"))[\"v1\"][\"errors\"])'", "[]"},
		{"instance", "cat /var/lib/cloud/data/instance-id", "proxy-kq3v7y2m5n4x6z7a"},
		{"hostname", "hostname", "proxy-1"},
		{"user-data", "sha256sum </var/lib/cloud/instance/user-data.txt", fmt.Sprintf("%x  -", sha256.Sum256([]byte(user)))},
		{"vendor-data", "sha256sum </var/lib/cloud/instance/vendor-data.txt", fmt.Sprintf("%x  -", sha256.Sum256([]byte(setup.Reveal())))},
		{"user's file", "od -An -tx1 /root/greeting | tr -d ' \\n'", fmt.Sprintf("%x", greeting)},
		{"user's command", "cat /root/ran", "ran once"},
		{"squid runs", "systemctl is-active squid", "active"},
		{"squid will run", "systemctl is-enabled squid", "enabled"},
		{"squid returns after a kill", "systemctl kill -s KILL squid; until [ $(systemctl show --value -p NRestarts squid) = 1 ] && systemctl -q is-active squid; do sleep 1; done; echo back", "back"},
		{"password file", "stat -c '%A %U:%G' /etc/squid/passwd", "-rw-r----- root:proxy"},
	} {
		t.Run(c.name, func(t *testing.T) {
			if got := debian.run(t, c.command); got != c.want {
				t.Errorf("%s: %q, want %q", c.command, got, c.want)
			}
		})
	}
	t.Run("proxy", func(t *testing.T) { b.tryProxy(t, net.JoinHostPort(debian.address, "3128"), target) })
	t.Run("proxy after a reset", func(t *testing.T) {
		debian.run(t, "sync")
		b.virsh(t, "reset", "debian")
		poll.Within(t, 10*time.Minute, func() string {
			if status, body := get(t, net.JoinHostPort(debian.address, "3128"), owner, target); status != http.StatusOK {
				return fmt.Sprint("the proxy answers ", status, ": ", body)
			}
			return ""
		})
		if got := debian.run(t, "cloud-init status --wait >/dev/null; cat /root/ran"); got != "ran once" {
			t.Errorf("the user's command left %q, want it to have run at the first boot only", got)
		}
	})
	if t.Failed() {
		t.Logf("what cloud-init says:\n%s", debian.run(t, "cat /run/cloud-init/result.json; tail -n 60 /var/log/cloud-init-output.log"))
	}
}

// The guest is reset while dpkg installs Squid, and finds no mirror at first when it is back.
func TestDebianFinishesInterruptedSetUp(t *testing.T) {
	if os.Getenv("GUESTS") == "" {
		t.Skip("set GUESTS=1 to boot a Debian")
	}
	b := newBed(t)
	var down atomic.Bool
	mirror := b.serve(t, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if down.Load() {
			http.NotFound(w, r)
			return
		}
		packages.ServeHTTP(w, r)
	}))
	image := command(t, 20*time.Minute, "", "../hack/testenv/libvirt/full.sh")
	seed := sentToProxmox(t, strings.TrimSuffix(b.userData(t, mirror), awkward), b.Gateway+"/32")
	debian := b.start(t, guest{name: "debian", image: image, mebibytes: 1024, firmware: uefi}, seed)

	debian.await(t, `until [ -e /usr/sbin/squid ]; do sleep 1; done; systemctl kill --signal=STOP cloud-final`)
	if debian.run(t, "dpkg --audit squid") == "" {
		t.Fatal("Squid was installed before the reset")
	}
	down.Store(true)
	b.virsh(t, "reset", "debian")
	t.Log("the guest was reset")
	debian.await(t, `until journalctl --boot --unit=proxyfleet-setup | grep -q 'Failed with result'; do sleep 15; done`)
	down.Store(false)
	t.Log("an attempt has failed, and the mirror is back")
	debian.await(t, `while [ -L /etc/systemd/system/multi-user.target.wants/proxyfleet-setup.service ]; do sleep 5; done`)

	proxy, target := net.JoinHostPort(debian.address, "3128"), b.serve(t, http.HandlerFunc(headers))
	b.tryProxy(t, proxy, target)
	holdTunnels(t, proxy, target, 1000)
	if got := debian.run(t, "cloud-init status --wait >/dev/null; dpkg --audit; cat /root/ran"); got != "ran once" {
		t.Errorf("dpkg and the user's command left %q, want only %q", got, "ran once")
	}
}

// owner knows the password of the sample.
var owner = url.UserPassword("crawler", "hunter2 § ' \"")

// tryProxy is what a client of the proxy sees. It names no address but those of this test's hosts; the tests of Squid's rules try others,
// with a Squid that contacts none of them.
func (b bed) tryProxy(t *testing.T, proxy, target string) {
	for _, c := range []struct {
		name   string
		user   *url.Userinfo
		target string
		want   int
	}{
		{"allowed", owner, target, http.StatusOK},
		{"no password", nil, target, http.StatusProxyAuthRequired},
		{"wrong password", url.UserPassword("crawler", "hunter2"), target, http.StatusProxyAuthRequired},
		{"the host's network", owner, "http://" + b.IP + "/", http.StatusForbidden},
		{"itself", owner, "http://127.0.0.1:22/", http.StatusForbidden},
	} {
		t.Run(c.name, func(t *testing.T) {
			if got, body := get(t, proxy, c.user, c.target); got != c.want {
				t.Errorf("%s: %d %s; want %d", c.target, got, body, c.want)
			}
		})
	}
}

const greeting = "grüße, 你好, 🦊\r\nzwei\n"

// userData is a document of 200 KiB with line ends as on Windows. It lets the test in, gets packages from the mirror, writes a
// file and runs a command.
func (b bed) userData(t *testing.T, mirror string) string {
	t.Helper()
	key, err := os.ReadFile(b.KeyFile() + ".pub")
	if err != nil {
		t.Fatal(err)
	}
	document := fmt.Sprintf(`#cloud-config
ssh_authorized_keys: [%q]
ssh_genkeytypes: [ed25519]
apt: {http_proxy: %q}
write_files: [{path: /root/greeting, content: "grüße, 你好, 🦊\r\nzwei\n"}]
runcmd: ["echo ran once >>/root/ran"]
`, strings.TrimSpace(string(key)), mirror)
	return strings.ReplaceAll(document, "\n", "\r\n") + awkward
}

// packages forwards requests for packages to this machine's mirror.
var packages = &httputil.ReverseProxy{Rewrite: func(*httputil.ProxyRequest) {}}

// bed is a hypervisor of the test's own.
type bed struct{ *hypervisor.Host }

func newBed(t *testing.T) bed {
	t.Helper()
	testenv.Long(t)
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	defer cancel()
	host, err := hypervisor.Start(ctx)
	if err != nil {
		testenv.Unavailable(t, err)
	}
	t.Cleanup(host.Close)
	return bed{host}
}

// serve answers requests on the address that guests reach, and returns the URL.
func (b bed) serve(t *testing.T, handler http.Handler) string {
	t.Helper()
	listener, err := net.Listen("tcp", net.JoinHostPort(b.Gateway, "0"))
	if err != nil {
		t.Fatal(err)
	}
	server := &httptest.Server{Listener: listener, Config: &http.Server{Handler: handler, ReadHeaderTimeout: time.Minute}}
	server.Start()
	t.Cleanup(server.Close)
	return server.URL
}

// guest is a virtual machine.
type guest struct {
	name      string
	image     string // of its disk
	mebibytes int
	firmware  string // bios or uefi
}

// The start of the domain XML for each firmware. The test images are not signed.
const (
	bios = "<os>"
	uefi = "<os firmware='efi'><firmware><feature name='enrolled-keys' enabled='no'/></firmware>"
)

// domain is the XML of a guest, with its name, memory, firmware and directory.
const domain = `<domain type='qemu'>
  <name>%[1]s</name><memory unit='MiB'>%[2]d</memory><vcpu>1</vcpu>
  %[3]s<type arch='x86_64' machine='q35'>hvm</type><boot dev='hd'/></os>
  <features><acpi/></features>
  <devices>
    <disk type='file' device='disk'><driver name='qemu' type='qcow2'/><source file='%[4]s/%[1]s.qcow2'/><target dev='vda' bus='virtio'/></disk>
    <controller type='scsi' model='virtio-scsi'/>
    <disk type='file' device='cdrom'><driver name='qemu' type='raw'/><source file='%[4]s/%[1]s.iso'/><target dev='sda' bus='scsi'/><readonly/></disk>
    <interface type='network'><source network='default'/><model type='virtio'/></interface>
    <serial type='file'><source path='%[4]s/%[1]s.log'/></serial>
    <channel type='unix'><target type='virtio' name='org.qemu.guest_agent.0'/></channel>
    <rng model='virtio'><backend model='random'>/dev/urandom</backend></rng>
  </devices>
</domain>
`

// console is the file that a guest's serial console is written to.
type console string

func (c console) read() string {
	said, _ := os.ReadFile(string(c))
	return string(said)
}

// boot starts a guest.
func (b bed) boot(t *testing.T, g guest, seed []byte) console {
	t.Helper()
	const folder = "/var/lib/libvirt/images"
	path := func(extension string) string { return filepath.Join(b.Dir, folder, g.name+extension) }
	command(t, time.Minute, "", "cp", g.image, path(".qcow2"))
	for name, content := range map[string][]byte{
		path(".iso"): seed,
		path(".xml"): fmt.Appendf(nil, domain, g.name, g.mebibytes, g.firmware, folder),
	} {
		if err := os.WriteFile(name, content, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	b.virsh(t, "create", filepath.Join(folder, g.name+".xml"))
	serial := console(path(".log"))
	t.Cleanup(func() {
		if t.Failed() {
			t.Logf("console of %s:\n%s", g.name, serial.read())
		}
	})
	return serial
}

func (b bed) virsh(t *testing.T, args ...string) string {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	said, err := b.Exec(ctx, append([]string{"virsh", "--quiet"}, args...)...)
	if err != nil {
		t.Fatal(err)
	}
	return said
}

// login is a guest that runs commands over SSH.
type login struct {
	address, key string
}

var ipv4 = regexp.MustCompile(`\d+\.\d+\.\d+\.\d+`)

// start boots a guest and waits until it lets the test in.
func (b bed) start(t *testing.T, g guest, seed []byte) login {
	t.Helper()
	b.boot(t, g, seed)
	var address string
	poll.Within(t, 20*time.Minute, func() string {
		if address = ipv4.FindString(b.virsh(t, "domifaddr", g.name, "--source", "lease")); address == "" {
			return "the guest has no address"
		}
		conn, err := net.DialTimeout("tcp", net.JoinHostPort(address, "22"), 10*time.Second)
		if err != nil {
			return err.Error()
		}
		_ = conn.Close()
		return ""
	})
	return login{address: address, key: b.KeyFile()}
}

// run runs a command as root and returns its output.
func (l login) run(t *testing.T, script string) string {
	t.Helper()
	return command(t, 15*time.Minute, script, "ssh", l.arguments()...)
}

// await repeats a command until it succeeds, also while the guest boots. The command should do its own waiting, because a login
// takes an emulated guest many seconds.
func (l login) await(t *testing.T, script string) {
	t.Helper()
	const patience = 25 * time.Minute
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	poll.Within(t, patience, func() string {
		cmd := exec.CommandContext(ctx, "ssh", l.arguments()...)
		cmd.Stdin = strings.NewReader(script)
		if said, err := cmd.CombinedOutput(); err != nil {
			return fmt.Sprintf("%s: %v: %s", script, err, said)
		}
		return ""
	})
}

func (l login) arguments() []string {
	return []string{"-F", "none", "-i", l.key, "-o", "BatchMode=yes", "-o", "ConnectTimeout=30", "-o", "StrictHostKeyChecking=no",
		"-o", "UserKnownHostsFile=/dev/null", "-o", "LogLevel=ERROR", "debian@" + l.address, "sudo sh -s"}
}

// command runs a program of this machine and returns its output.
func command(t *testing.T, patience time.Duration, input, name string, args ...string) string {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	var errs bytes.Buffer
	cmd := exec.CommandContext(ctx, name, args...)
	cmd.Stdin, cmd.Stderr = strings.NewReader(input), &errs
	output, err := cmd.Output()
	if err != nil {
		t.Errorf("%s %q: %v\n%s%s", name, args, err, output, errs.String())
	}
	return strings.TrimSpace(string(output))
}
