package yield

import (
	"flag"
	"fmt"
	"slices"
	"strconv"
	"testing"

	"github.com/proxyfleet/fleet/internal/testbed/testenv"
)

var (
	sites = flag.Int("sites", 40, "the number of crawls that TestDrawn draws")
	first = flag.Int("first", 0, "the seed of the first crawl that TestDrawn draws")
)

// TestDrawn combines the kinds of crawl at random. Round-robin gets all the pages that a site allows, so pages alone would favour a
// fleet that never slows down.
func TestDrawn(t *testing.T) {
	testenv.LongSimulation(t)
	economize(t)
	var all survey
	for seed := *first; seed < *first+*sites; seed++ {
		t.Run(strconv.Itoa(seed), func(t *testing.T) {
			d := draw(seed)
			name := fmt.Sprint("site-", seed)
			both := compare(t, d.crawl)
			all.add(d, both)
			fmt.Fprintln(t.Output(), onlyFloor().describe(name, both)+" |"+d.about)
		})
	}
	if len(all.limited) >= 10 { // or else -run has selected a few
		all.judge(t)
	}
}

// survey has the results of drawn crawls.
type survey struct {
	ratios       []float64
	limited      []comparison
	ours, theirs result // sums
}

// add leaves out a site whose quota is not enforced. The fleet obeys it on purpose.
func (s *survey) add(d *drawing, c comparison) {
	if d.unenforced {
		return
	}
	s.ratios = append(s.ratios, c.ratio())
	s.ours.add(c.ours)
	s.theirs.add(c.theirs)
	if d.limited {
		s.limited = append(s.limited, c)
	}
}

func (r *result) add(other result) {
	r.lost += other.lost
	r.refusals += other.refusals
	r.bans += other.bans
}

func (s *survey) judge(t *testing.T) {
	slices.Sort(s.ratios)
	n := len(s.ratios)
	t.Logf("pages at %d sites: median %.2f, tenth percentile %.2f, worst %.2f", n, s.ratios[n/2], s.ratios[n/10], s.ratios[0])
	share := func(part, whole int) float64 { return float64(part) / float64(max(whole, 1)) }
	under := func(ratio float64) float64 {
		count, _ := slices.BinarySearch(s.ratios, ratio)
		return share(count, n)
	}
	check := func(figure string, got, most float64) {
		t.Logf("%s: %.1f%%", figure, 100*got)
		if got > most {
			t.Errorf("%s: want at most %.0f%%", figure, 100*most)
		}
	}
	mayFallShort, mayLose := mostUnderFloor, mostLost
	if *goals {
		mayFallShort, mayLose = 0.06, 0.2
	}
	refusals := median(s.limited, func(c comparison) float64 { return share(c.ours.refusals, c.theirs.refusals) })
	check("sites under 0.7 of round-robin's pages", under(floor), mayFallShort)
	check("sites under 0.9", under(0.9), 0.4)
	check("lost pages, of round-robin's", share(s.ours.lost, s.theirs.lost), mayLose)
	check("refusals at the median site with a limit, of round-robin's", refusals, 0.25)
	check("blocks and bans, of round-robin's", share(s.ours.bans, s.theirs.bans), 0.3)
}
