package yield

import (
	"fmt"
	"testing"
	"time"

	"github.com/proxyfleet/fleet/internal/testbed/testenv"
)

func TestBannedSessionsSlowNoOthers(t *testing.T) {
	testenv.Simulation(t)
	economize(t)
	for _, n := range bannedSessions() {
		t.Run(n.name, n.runEachSeed)
	}
}

// bannedSessions have eight sessions with a cookie each, at a site without a limit that bans the first addresses of some.
func bannedSessions() (all []named) {
	for _, banned := range []int{1, 2, 3} {
		for _, pause := range []time.Duration{0, 500 * time.Millisecond} {
			c := crawl{answers: ofBan.when(isFirstAddressOf(banned), refuse(403)), sessions: true, header: ownCookie, warmUp: 40, length: 70}
			if pause > 0 {
				c.pause, c.think, c.once = pause, time.Millisecond, true
			}
			all = append(all, named{fmt.Sprint("sessions-banned-", banned, "-pause-", pause), goal{ratio: 0.9, lost: 1}, c})
		}
	}
	return all
}

// isFirstAddressOf selects the addresses on which some workers have begun, from the fifth second on.
func isFirstAddressOf(workers int) func(*request) bool {
	return func(r *request) bool {
		var worker int
		_, err := fmt.Sscanf(r.header.Get("Cookie"), "id=%d", &worker)
		banned := stateOf[bool](r.site, fmt.Sprint("banned ", r.from))
		if r.at < seconds(5) {
			*banned = *banned || err == nil && worker < workers
			return false
		}
		return *banned
	}
}
