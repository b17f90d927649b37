package remote

import (
	"strings"
	"testing"

	"github.com/proxyfleet/fleet/discovery/client"
	"github.com/proxyfleet/fleet/traffic"
)

func TestTrafficInTables(t *testing.T) {
	const name = "evil\x1b[2J\n\u202e"
	counts := traffic.Counts{Requests: 1000, Successes: 999, Bans: 2, RateLimits: 3, Sent: 999_000, Received: 999}
	for _, l := range []listing{
		clientListing(client.Traffic{Clients: []client.TrafficOfClient{{Name: name, Traffic: counts}}}),
		targetListing(client.TargetList{Targets: []client.TargetInfo{{Name: name, Traffic: counts}}}),
	} {
		var out strings.Builder
		err := (&table{header: l.header}).print(&out, l.items[0].rows)
		if got := out.String(); err != nil || strings.ContainsAny(got, "\x1b\u202e") || strings.Count(got, "\n") != 2 ||
			!strings.HasSuffix(strings.Join(strings.Fields(got), " "), "1000 99% 2 3 1.0 MB") {
			t.Errorf("%q, %v", got, err)
		}
	}
}
