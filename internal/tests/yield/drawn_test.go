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

// TestDrawn combines the kinds of crawl at random. It judges the worst one and the tenth percentile, because a mean would hide harm.
func TestDrawn(t *testing.T) {
	testenv.LongSimulation(t)
	economize(t)
	var ratios []float64
	for seed := *first; seed < *first+*sites; seed++ {
		t.Run(strconv.Itoa(seed), func(t *testing.T) {
			d := draw(seed)
			both := compare(t, d.crawl)
			ratios = append(ratios, both.ratio())
			onlyFloor().judge(t, fmt.Sprint("site ", seed), both, " |"+d.about)
		})
	}
	if len(ratios) < 10 {
		return // -run has selected a few
	}
	slices.Sort(ratios)
	under := func(ratio float64) int {
		n, _ := slices.BinarySearch(ratios, ratio)
		return n
	}
	t.Logf("%d sites: worst %.2f, tenth percentile %.2f, median %.2f; %d under %.1f, %d under 0.9",
		len(ratios), ratios[0], ratios[len(ratios)/10], ratios[len(ratios)/2], under(floor), floor, under(0.9))
	if *goals && under(0.9) > len(ratios)/10 {
		t.Error("over a tenth of the sites get less than 0.9 of round-robin's pages")
	}
	if n := float64(len(ratios)); float64(under(floor)) > mostUnderFloor*n || float64(under(0.9)) > mostUnderGoal*n {
		t.Error("more sites fall short than the known gap allows")
	}
}
