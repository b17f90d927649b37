package yield

import (
	"flag"
	"fmt"
	"strconv"
	"testing"
	"testing/synctest"
	"time"

	"github.com/proxyfleet/fleet/internal/testbed/testenv"
)

var markStalls = flag.Bool("mark-stalls", false, "TestFair marks the sites at which the fleet stalls, instead of failing on them")

// longStall is the time without a page that no site of the drawn ones needs while round-robin goes on.
const longStall = 2 * time.Minute

// TestFair gives the fleet and its two opponents the same list of pages of each drawn site. Lost pages are queued again, and the time
// until 99 % have arrived counts. Unlike in TestDrawn, no crawler gains by dropping the pages that a site limits.
func TestFair(t *testing.T) {
	testenv.LongSimulation(t)
	economize(t)
	var roundRobin, backoff standing
	for seed := *first; seed < *first+*sites; seed++ {
		t.Run(strconv.Itoa(seed), func(t *testing.T) {
			d := draw(seed)
			if d.unenforced { // the fleet obeys such a quota on purpose
				return
			}
			list := d.asList()
			plain := compare(t, list)
			polite := comparison{ours: plain.ours, job: true}
			synctest.Test(t, func(t *testing.T) { polite.theirs = withDomainBackoff(t, newSite(list.withDefaults(), nil)) })
			roundRobin = append(roundRobin, plain)
			backoff = append(backoff, polite)
			remarks := ""
			if isMuchSlower(plain.ours, plain.theirs) {
				remarks = " MUCH SLOWER"
			}
			switch stalls := plain.ours.stall >= longStall && plain.theirs.stall < longStall/2; { // pages that hang stall any crawler
			case stalls && *markStalls:
				remarks += " STALLS"
			case stalls:
				t.Errorf("the site would serve, but the fleet gets no page for %v", plain.ours.stall.Round(time.Second))
			}
			fmt.Fprintf(t.Output(), "list-%d %v/%.1f stall %.0f%s |%s\n", seed, plain, polite.theirs.took.Seconds(), plain.ours.stall.Seconds(), remarks, d.about)
		})
	}
	if len(roundRobin) >= 10 { // or else -run has selected a few
		roundRobin.judge(t, "round-robin")
		backoff.judge(t, "round-robin with backoff")
	}
}

// asList returns the crawl as a list of the pages that the site allows in its time. It ends after four times as long.
func (d *drawing) asList() crawl {
	return d.with(func(c *crawl) {
		c.list, c.job = d.pages, 0
		c.persists = false
		c.length = max(4*d.length, 600)
	})
}

// isMuchSlower reports whether a run has taken half as long again as another, and a minute more.
func isMuchSlower(a, b result) bool { return a.took > b.took*3/2+time.Minute }

// standing has the results against one opponent.
type standing []comparison

func (s standing) judge(t *testing.T, opponent string) {
	var slower, faster int
	var ours, theirs result
	for _, c := range s {
		ours.add(c.ours)
		theirs.add(c.theirs)
		if isMuchSlower(c.ours, c.theirs) {
			slower++
		}
		if isMuchSlower(c.theirs, c.ours) {
			faster++
		}
	}
	times := median(s, func(c comparison) float64 { return c.ours.took.Seconds() / c.theirs.took.Seconds() })
	t.Logf("against %s at %d sites: median time %.2f, much faster at %d, much slower at %d; failed pages %d/%d, refusals %d/%d, blocks and bans %d/%d",
		opponent, len(s), times, faster, slower, ours.lost, theirs.lost, ours.refusals, theirs.refusals, ours.bans, theirs.bans)
	most := mostMuchSlower
	if *goals {
		most = 0.04
	}
	if float64(slower) > most*float64(len(s)) {
		t.Errorf("want at most %.0f%% of the sites much slower", 100*most)
	}
}
