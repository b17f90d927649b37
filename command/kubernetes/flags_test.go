package kubernetes

import (
	"io"
	"path/filepath"
	"strings"
	"testing"

	"github.com/proxyfleet/fleet/command"
	"github.com/proxyfleet/fleet/command/internal/cli"
)

// Flags that would have no effect, and those that cannot work, are refused by name before the kubeconfig is read.
func TestClusterFlags(t *testing.T) {
	for _, test := range []struct{ args, want string }{
		{"--state x", "-"},
		{"--kubernetes --state x", "--state has a meaning only without --kubernetes"},
		{"--kubernetes --secrets-dir x --allow-delete 3 --documents-poll 2s",
			"--secrets-dir, --allow-delete, --documents-poll have a meaning only without --kubernetes"},
		{"--kubeconfig x --namespace x --fleet-id x --advertise-address x:1 --gc-allow-namespaced",
			"--kubeconfig, --namespace, --fleet-id, --advertise-address, --gc-allow-namespaced have a meaning only with --kubernetes"},
		{"--leader-elect=false", "--leader-elect has a meaning only with --kubernetes"},
		{"--leader-election-id x --leader-election-namespace y", "--leader-election-id, --leader-election-namespace have a meaning only with --kubernetes"},
		{"--kubernetes --namespace A", `--namespace "A": `},
		{"--kubernetes --leader-election-namespace a.b", `--leader-election-namespace "a.b": `},
		{"--kubernetes --leader-election-id=", `--leader-election-id "": `},
		{"--kubernetes --fleet-id a_b", `--fleet-id "a_b": must be 1 to 63 of a-z, 0-9 and -`},
		{"--kubernetes --gc-allow-namespaced", "--gc-allow-namespaced has a meaning only with --namespace"},
		{"--kubernetes --listen :8090", "--listen :8090 is no address that other replicas can dial: set --advertise-address HOST:PORT"},
		{"--kubernetes --listen [::]:8090", "is no address that other replicas can dial"},
		{"--kubernetes --advertise-address x", "--advertise-address x must be HOST:PORT"},
		{"--kubernetes --advertise-address :8090", "--advertise-address :8090 must be HOST:PORT"},
		{"--kubernetes --advertise-address 0.0.0.0:8090", "must be HOST:PORT"},
		{"--kubernetes --advertise-address x:0", "must be HOST:PORT"},
		{"--kubernetes --listen 127.0.0.1:0", "-"},
		{"--kubernetes --listen :8090 --advertise-address [::1]:8090", "-"},
		{"--kubernetes --listen :8090 --advertise-address ::1", "-"},
		{"--kubernetes --listen :0 --advertise-address 192.0.2.1", "-"},
		{"--kubernetes --listen :8090 --advertise-address ::", "must be HOST:PORT"},
		{"--kubernetes --listen :8090 --leader-elect=false", "-"},
		{"--kubernetes --namespace a --gc-allow-namespaced", "-"},
	} {
		t.Run(test.args, func(t *testing.T) {
			missing := filepath.Join(t.TempDir(), "fleet.yaml") // valid flags fail on this file
			t.Setenv("PROXYFLEET_TOKEN", "sesame")
			var stderr strings.Builder
			args := append([]string{"run", "-f", missing}, strings.Fields(test.args)...)
			code := command.Program{Cluster: Mode()}.Run(t.Context(), args, io.Discard, &stderr)
			wantCode, want := cli.ExitUsage, test.want
			if want == "-" {
				wantCode, want = cli.ExitFailure, "no such file"
			}
			if code != wantCode || !strings.Contains(stderr.String(), want) {
				t.Errorf("exit code %d and %q, want %d and %q", code, &stderr, wantCode, want)
			}
		})
	}
}

// The advertised address joins the pod's IPv4 or IPv6 address with the API's port.
func TestAdvertisedAddress(t *testing.T) {
	for _, test := range []struct{ advertise, want string }{
		{"", "[::]:8090"},
		{"192.0.2.1", "192.0.2.1:8090"},
		{"2001:db8::1", "[2001:db8::1]:8090"},
		{"[2001:db8::1]:80", "[2001:db8::1]:80"},
		{"fleet.example:443", "fleet.example:443"},
	} {
		o := mode{advertise: test.advertise}
		if got := o.address("[::]:8090"); got != test.want {
			t.Errorf("%q is advertised as %s, want %s", test.advertise, got, test.want)
		}
	}
}
