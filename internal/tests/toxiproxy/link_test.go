package toxiproxy

import (
	"net/url"
	"os"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/Shopify/toxiproxy/v2"
	"github.com/Shopify/toxiproxy/v2/toxics"
	"github.com/rs/zerolog"

	"github.com/proxyfleet/fleet/internal/testbed/testenv"
)

// The faults of a link, as Toxiproxy's API takes them. They affect what the proxy sends.
const (
	resets  = `{"type": "reset_peer"}`
	silence = `{"type": "timeout"}`
	// cutsBodies lets a probe, a handshake and a header pass, but no page.
	cutsBodies = `{"type": "limit_data", "attributes": {"bytes": 20000}}`
	// reconnects silences the open connections, as a VPN does when it reconnects.
	reconnects = `{"type": "stale"}`
)

func TestMain(m *testing.M) {
	toxics.Register("stale", new(stale))
	os.Exit(m.Run())
}

// stale is a toxic that drops the data of the connections that are older than itself.
type stale struct{ added atomic.Bool }

// NewState reports whether a connection is one of those.
func (s *stale) NewState() any { return !s.added.Load() }

func (s *stale) Pipe(stub *toxics.ToxicStub) {
	if stub.State.(bool) {
		new(toxics.TimeoutToxic).Pipe(stub)
	} else {
		new(toxics.NoopToxic).Pipe(stub)
	}
}

// link is the network between the fleet and one Squid.
type link struct {
	*toxiproxy.Proxy
	exit, url string
}

// startLink listens on the address of a Squid, which is also its exit.
func startLink(t *testing.T, squid string) link {
	u, err := url.Parse(squid)
	testenv.Check(t, err)
	server := toxiproxy.NewServer(toxiproxy.NewMetricsContainer(nil), zerolog.Nop())
	p := toxiproxy.NewProxy(server, u.Host, u.Hostname()+":0", u.Host)
	testenv.Check(t, p.Start())
	t.Cleanup(p.Stop)
	u.Host = p.Listen
	return link{p, u.Hostname(), u.String()}
}

// fail gives the link a fault for good.
func (l link) fail(t *testing.T, fault string) {
	added, err := l.Toxics.AddToxicJson(strings.NewReader(fault))
	if err != nil {
		t.Error(err)
	} else if s, ok := added.Toxic.(*stale); ok {
		s.added.Store(true)
	}
}
