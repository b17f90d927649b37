// Package world is a small Internet on loopback for tests: web sites that limit and ban by address, forward proxies with exits of
// their own, and the real program in front of them. Everything ends with the test.
//
// The sites have the names that [Host] returns. Only the world's proxies resolve them, so a client that bypasses the proxies gets
// no page. The network and the protocols of the proxies are those of package mocknet.
package world

import (
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"runtime"
	"sync/atomic"
	"testing"

	"github.com/proxyfleet/fleet/internal/testbed/mocknet"
	"github.com/proxyfleet/fleet/internal/testbed/testenv"
)

// Hosts is the number of sites.
const Hosts = 96

// ProbeURL answers 204 through each proxy. Its requests are neither limited nor recorded.
const ProbeURL = "http://" + probeHost + "/"

const probeHost = "probe.test"

// Host returns the name of site i, from 0 to Hosts-1. Each is a target of its own, and serves http and https at their usual ports.
func Host(i int) string { return fmt.Sprintf("site%d.test", i) }

// World holds the sites, and starts proxies and fleets.
type World struct {
	Sites *Sites
	// CA is the PEM certificate that verifies the sites and the https proxies. Roots holds it too.
	CA    string
	Roots *x509.CertPool

	t       testing.TB
	dir     string
	net     *mocknet.Network
	prefix  string // of loopback addresses, such as 127.7.8.
	proxies atomic.Int32
	tls     *tls.Config
}

// New starts the sites, without limits.
func New(t testing.TB) *World {
	t.Helper()
	return On(t, mocknet.Loopback(t))
}

// On is like [New] for any network. Other programs, such as a fleet, cannot reach a world in memory.
func On(t testing.TB, n *mocknet.Network) *World {
	t.Helper()
	w := &World{t: t, dir: t.TempDir(), net: n, prefix: fmt.Sprintf("127.%d.%d.", 64+rand.IntN(190), rand.IntN(256))}
	w.certify()
	w.Sites = w.startSites()
	return w
}

// Address returns loopback address i of this world, from 1 to 254. The sites take 100, and proxies those above.
func (w *World) Address(i int) string { return fmt.Sprint(w.prefix, i) }

// SiteAddress returns the address of the sites. On 127.0.0.1 they would count requests that other processes send to a port's former owner.
func (w *World) SiteAddress() string {
	if runtime.GOOS != "linux" {
		return "127.0.0.1" // there may be no other
	}
	return w.Address(100)
}

// Write replaces a file in the world's folder atomically, and returns its path.
func (w *World) Write(name, text string) string {
	w.t.Helper()
	path := filepath.Join(w.dir, name)
	testenv.Check(w.t, os.WriteFile(path+".new", []byte(text), 0o600))
	testenv.Check(w.t, os.Rename(path+".new", path))
	return path
}
