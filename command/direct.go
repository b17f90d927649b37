package command

import (
	"net/netip"
	"slices"
	"strings"
	"sync"

	"github.com/proxyfleet/fleet/internal/network/destination"
)

// directHosts returns the hosts that a command reaches without a proxy: loopback, and those of --direct. The flags are valid.
func (o *runOptions) directHosts() destination.Set {
	allowed, _ := destination.ParseList("", o.gateway.allowed)
	named := func(network string) bool { return allowed.Overlaps(netip.MustParsePrefix(network)) }
	// Clients exempt a host with all its ports, so one allowed port sends all of them to the gateway.
	var loopback []string
	if !named("127.0.0.1/32") && !named("::1/128") {
		loopback = []string{"localhost", "127.0.0.1", "::1"} // not all clients read prefixes
	}
	if !named("127.0.0.0/8") {
		loopback = append(loopback, "127.0.0.0/8")
	}
	direct, _ := destination.ParseSet("", slices.Concat(loopback, o.direct))
	return direct
}

// describeDirect returns what the first line of a run says about --direct.
func describeDirect(hosts []string) string {
	if len(hosts) == 0 {
		return ""
	}
	return "; no proxy for " + strings.Join(hosts, ", ")
}

// metadataHint returns a function that says, at its first call, which --direct opens the metadata service at a host.
func metadataHint(say func(format string, args ...any)) func(host string) {
	var once sync.Once
	return func(host string) {
		hosts := []string{"169.254.169.254", "metadata.google.internal"} // Google's SDKs use both
		if !slices.Contains(hosts, host) {
			hosts = []string{host}
		}
		once.Do(func() {
			say("warning: blocked a request to the cloud metadata service at %s\n"+
				"if the command needs this machine's cloud credentials, add --direct %s", host, strings.Join(hosts, ","))
		})
	}
}
