package yield

import (
	"testing"

	"github.com/proxyfleet/fleet/internal/testbed/testenv"
)

// A site that bans after five refusals does not forget them when the leader changes.
func TestNewLeaderGetsNoAddressBanned(t *testing.T) {
	testenv.Simulation(t)
	runNamed(t, []named{
		{"fail2ban-restart", goal{ratio: floor, noBan: true}, crawl{answers: fail2ban(), workers: 12, processes: 4, restart: span{20, 53}, length: 80}},
	})
}
