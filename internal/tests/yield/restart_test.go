package yield

import (
	"strconv"
	"testing"

	"github.com/proxyfleet/fleet/internal/testbed/testenv"
)

// A site that bans after five refusals does not forget them when the leader changes.
func TestNewLeaderGetsNoAddressBanned(t *testing.T) {
	testenv.Simulation(t)
	t.Run("fail2ban-restart", crawlNamed(t, "fail2ban-restart").run)
}

// A new process takes the refusals of a restored limit at their word, but not those of private URLs.
func TestPrivateURLsAfterRestart(t *testing.T) {
	testenv.LongSimulation(t)
	economize(t)
	t.Run("private-restart", crawlNamed(t, "private-restart").run)
}

// The store keeps the pace of a section, so it must also keep which section that is.
func TestRestartKeepsALimitToItsSection(t *testing.T) {
	testenv.Simulation(t)
	t.Run("search-restart", crawlNamed(t, "search-restart").run)
}

func restartCrawls() []named {
	private := somePages(0.04, 1)
	withPrivate := firstOf(perSecond(0.5).behaviour(), onPages(private, refuse(403)))
	search := perSecond(0.5).with(func(l *limit) { l.only = isSearch })
	urls := func(n int) (string, string) { // searches first, and then mostly other pages
		if n < 150 || n%20 == 0 {
			return shop, "/search/" + strconv.Itoa(n)
		}
		return shopPage(n)
	}
	return []named{
		{"fail2ban-restart", goal{ratio: floor, noBan: true}, crawl{answers: fail2ban(), workers: 12, processes: 4, restart: span{20, 53}, length: 80}},
		{"private-restart", atLeast(floor), crawl{answers: withPrivate, hopeless: private, restart: span{40, 60}, length: 300}},
		{"search-restart", atLeast(0.9), crawl{answers: search.behaviour(), url: urls, proxies: 6, restart: span{90, 95}, length: 30}},
	}
}
