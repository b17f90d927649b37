package libvirt

import (
	"context"
	"crypto/rand"
	"os"
	"runtime"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/proxyfleet/fleet/internal/testbed/hypervisor"
	"github.com/proxyfleet/fleet/internal/testbed/poll"
	"github.com/proxyfleet/fleet/internal/testbed/testenv"
	"github.com/proxyfleet/fleet/provider"
)

var (
	startHost = sync.OnceValues(func() (*hypervisor.Host, error) {
		ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
		defer cancel()
		host, err := hypervisor.Start(ctx)
		started = host
		return host, err
	})
	started *hypervisor.Host
)

func TestMain(m *testing.M) {
	code := m.Run()
	if started != nil {
		started.Close()
	}
	os.Exit(code)
}

// realHost returns a hypervisor that all tests of this package share, or skips the test where there can be none. At the end of
// the test nothing of it is left: no goroutine here, no connection and no volume there.
func realHost(t *testing.T) *hypervisor.Host {
	t.Helper()
	testenv.Long(t)
	host, err := startHost()
	if err != nil {
		testenv.Unavailable(t, err)
	}
	before := runtime.NumGoroutine()
	t.Cleanup(func() {
		poll.Until(t, "there are as many goroutines as before", func() bool { return runtime.NumGoroutine() <= before })
		poll.Until(t, "no connection is left on the host", func() bool { return connections(t, host) == 0 })
		if volumes := on(t, host, "ls", "/var/lib/libvirt/images/fleet"); volumes != "" {
			t.Errorf("volumes are left:\n%s", volumes)
		}
		if domains := on(t, host, "virsh", "list", "--all", "--name"); domains != "" {
			t.Errorf("domains are left:\n%s", domains)
		}
	})
	return host
}

// relayOf returns a relay in front of libvirtd that passes everything by default.
func relayOf(t testing.TB, host *hypervisor.Host) *hypervisor.Relay {
	t.Helper()
	relay, err := hypervisor.NewRelay(host.Path("relay-"+rand.Text()[:8]+".sock"), host.LibvirtSocket())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(relay.Close)
	return relay
}

// connections counts the SSH connections to a host.
func connections(t testing.TB, host *hypervisor.Host) int {
	t.Helper()
	out, err := host.Exec(context.WithoutCancel(t.Context()), "ss", "--no-header", "--tcp", "state", "established", "sport", "=", ":22")
	if err != nil {
		t.Fatal(err)
	}
	if out == "" {
		return 0
	}
	return strings.Count(out, "\n") + 1
}

// on runs a command on the host.
func on(t testing.TB, host *hypervisor.Host, command ...string) string {
	t.Helper()
	ctx, cancel := context.WithTimeout(context.WithoutCancel(t.Context()), 30*time.Second)
	defer cancel()
	out, err := host.Exec(ctx, command...)
	if err != nil {
		t.Fatal(err)
	}
	return out
}

// shell runs a line of shell on the host.
func shell(t testing.TB, host *hypervisor.Host, line string) string {
	t.Helper()
	return on(t, host, "sh", "-c", line)
}

// configOf is a configuration for a host whose image is served at url.
func configOf(host *hypervisor.Host, url, sum string) Config {
	return Config{
		Hosts: []HostConfig{{
			Name: "one", Address: host.Address, User: host.User, KeyFile: host.KeyFile(), KnownHostsFile: host.KnownHostsFile(), Pool: host.Pool,
		}},
		Images:       []Image{{Name: "disk", URL: url, SHA256: sum, Firmware: bios}},
		MachineTypes: []MachineType{{Name: "small", CPUs: 1, MemoryMiB: 64}},
		DomainTypes:  []string{"qemu"},
		Proxy:        none,
	}
}

// policy makes failures that need an administrator permanent.
func policy() Policy {
	return Policy{
		Namespace: "https://crawl.example.com/proxyfleet/test", AddressSources: []string{Lease},
		PermanentDials: []string{HostKeyUnknown, HostKeyChanged, AuthenticationFailed, KeyEncrypted, NoRights},
	}
}

// open opens a provider and runs it until the test ends.
func open(t *testing.T, config Config, policy Policy) *Provider {
	t.Helper()
	p, err := New(provider.Environment{Name: "vms", Fleet: "fleet-one"}, config, policy)
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(context.WithoutCancel(t.Context()))
	ended := make(chan error, 1)
	go func() { ended <- p.Run(ctx) }()
	t.Cleanup(func() {
		cancel()
		<-ended
	})
	return p
}

func requestFor(uid string) provider.Request {
	return provider.Request{
		Name: provider.Name("fleet-one", uid), Marks: provider.Marks{Fleet: "fleet-one", UID: uid, Hash: "v1-1"}, Port: 3128, Token: "t",
	}
}

// define defines a domain from a file of this package, with edits in sed syntax.
func define(t testing.TB, host *hypervisor.Host, file string, edits ...string) {
	t.Helper()
	definition, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	at := host.Path("domain.xml")
	if err := os.WriteFile(at, definition, 0o600); err != nil {
		t.Fatal(err)
	}
	for _, edit := range edits {
		on(t, host, "sed", "-i", edit, at)
	}
	on(t, host, "virsh", "--quiet", "define", at)
}
