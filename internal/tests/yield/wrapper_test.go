package yield

import (
	"testing"

	"github.com/proxyfleet/fleet/internal/testbed/testenv"
)

// A wrapper of the store may give each report a context of its own, and a long Retry-After must still be tested.
func TestWrapperThatReplacesTheContext(t *testing.T) {
	testenv.Simulation(t)
	economize(t)
	n := crawlNamed(t, "maintenance")
	n.crawl.ownContext = true
	n.run(t)
}
