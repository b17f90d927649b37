package yield

import (
	"testing"

	"github.com/proxyfleet/fleet/internal/testbed/testenv"
)

// TestLongCrawls has sites with a limit that also fail at any pace. The slowdowns that those failures cause must not add up.
func TestLongCrawls(t *testing.T) {
	testenv.LongSimulation(t)
	economize(t)
	runNamed(t, longCrawls())
}

func longCrawls() []named {
	const proxies, length = 4, 2 * 3600
	failing := func(name string, percent int, b behaviour) named {
		c := crawl{answers: firstOf(perSecond(0.5).behaviour(), b), proxies: proxies, workers: 3, length: length}
		return named{name, goal{percent: percent, allowed: proxies * length / 2}, c}
	}
	restarts := func(r *request) bool { return r.at%seconds(300) > seconds(297) }
	return []named{
		failing("long-rare", 85, atRandom(0.003, 503)),
		failing("long-noisy", 75, atRandom(0.03, 503, 429, 403)),
		failing("long-restarts", 70, ofOutage.when(restarts, refuse(503))),
	}
}
