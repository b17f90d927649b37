package kubernetes

import (
	"cmp"
	"net"
	"net/netip"
	"slices"
	"strings"

	"github.com/spf13/pflag"
	"k8s.io/apimachinery/pkg/util/validation"

	"github.com/proxyfleet/fleet/command/internal/cli"
)

// mode is the cluster mode, with the values of its flags.
type mode struct {
	kubeconfig string
	namespace  string // "": all
	fleetID    string

	elect             bool
	electionID        string
	electionNamespace string // "": the one that the process is in
	advertise         string

	gcNamespaced bool
}

// AddFlags defines the flags that need --kubernetes.
func (m *mode) AddFlags(flags *pflag.FlagSet) {
	flags.StringVar(&m.kubeconfig, "kubeconfig", "", "kubeconfig `FILE` (default: the in-cluster configuration, or else the same as kubectl)")
	flags.StringVar(&m.namespace, "namespace", "", "manage only the proxies in this `NAMESPACE` (default: all)")
	flags.StringVar(&m.fleetID, "fleet-id", "", "`ID` of the fleet in a cluster, instead of the configuration's fleetID (default: derived from the leader election namespace if pod is the only provider)")
	flags.BoolVar(&m.elect, "leader-elect", true, "enable leader election; disable it only with a single replica")
	flags.StringVar(&m.electionID, "leader-election-id", "proxyfleet", "`NAME` of the Lease used for leader election")
	flags.StringVar(&m.electionNamespace, "leader-election-namespace", "", "`NAMESPACE` of that Lease (default: the one that this process runs in)")
	flags.StringVar(&m.advertise, "advertise-address", "", "`ADDRESS` at which the other replicas reach this one's API; the port is optional (default: --listen, which must then include a host)")
	flags.BoolVar(&m.gcNamespaced, "gc-allow-namespaced", false, "enable garbage collection despite --namespace; safe only if no other process uses this fleet ID")
}

// Validate refuses invalid names and addresses.
func (m *mode) Validate(listen string) error {
	for _, f := range []struct {
		flag, value string
		check       func(string) []string
	}{
		{"namespace", m.namespace, validation.IsDNS1123Label},
		{"leader-election-namespace", m.electionNamespace, validation.IsDNS1123Label},
		{"leader-election-id", m.electionID, validation.IsDNS1123Subdomain},
		{"fleet-id", m.fleetID, checkFleetID},
	} {
		if f.value == "" && f.flag != "leader-election-id" {
			continue
		}
		if problems := f.check(f.value); len(problems) > 0 {
			return cli.Usagef("--%s %q: %s", f.flag, f.value, problems[0])
		}
	}
	if m.gcNamespaced && m.namespace == "" {
		return cli.Usagef("--gc-allow-namespaced has a meaning only with --namespace")
	}
	return m.validateAddress(listen)
}

// validateAddress refuses an address that other replicas cannot dial. It cannot check that the address leads to this process.
func (m *mode) validateAddress(listen string) error {
	if !m.elect {
		return nil
	}
	if m.advertise != "" {
		if ip, err := netip.ParseAddr(m.advertise); err == nil && !ip.IsUnspecified() {
			return nil // the port is that of the listener
		}
		if !dialable(m.advertise) {
			return cli.Usagef("--advertise-address %s must be HOST:PORT, with a host and a port that other replicas can dial, or an IP address", m.advertise)
		}
		return nil
	}
	if host, _, err := net.SplitHostPort(listen); err != nil || unspecified(host) {
		return cli.Usagef("--listen %s is no address that other replicas can dial: set --advertise-address HOST:PORT, or --leader-elect=false for one replica alone", listen)
	}
	return nil
}

// address returns where other replicas reach the API. An advertised IP address without a port gets that of the listener.
func (m *mode) address(listening string) string {
	if ip, err := netip.ParseAddr(m.advertise); err == nil {
		_, port, _ := net.SplitHostPort(listening)
		return net.JoinHostPort(ip.String(), port)
	}
	return cmp.Or(m.advertise, listening)
}

func dialable(address string) bool {
	host, port, err := net.SplitHostPort(address)
	return err == nil && !unspecified(host) && !slices.Contains([]string{"", "0"}, port)
}

func unspecified(host string) bool {
	ip := net.ParseIP(host)
	return host == "" || ip != nil && ip.IsUnspecified()
}

// checkFleetID returns what is wrong with the identity of a fleet.
func checkFleetID(id string) []string {
	valid := len(id) <= 63 && !strings.ContainsFunc(id, func(r rune) bool {
		return r != '-' && (r < '0' || r > '9') && (r < 'a' || r > 'z')
	})
	if valid {
		return nil
	}
	return []string{"must be 1 to 63 of a-z, 0-9 and -"}
}
