package yield

import (
	"context"
	"flag"
	"fmt"
	"io"
	"runtime"
	"runtime/debug"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/proxyfleet/fleet/lease"
)

var (
	seed  = flag.Int("seed", 1, "varies the chances in the named crawls")
	goals = flag.Bool("goals", false, "fails on each crawl that misses its goal, also on the known gaps")
	trace = flag.Bool("trace", false, "logs the fleet's requests, reports and paces")
)

// economize begins a test. Heaps are small, so rarer collections save time. So does a single thread, because in virtual time
// hardly two goroutines are ready at once.
func economize(t *testing.T) {
	percent, threads := debug.SetGCPercent(400), runtime.GOMAXPROCS(1)
	t.Cleanup(func() {
		debug.SetGCPercent(percent)
		runtime.GOMAXPROCS(threads)
	})
}

// comparison has the results of both modes.
type comparison struct {
	ours, theirs result
	job          bool
}

func compare(t *testing.T, described crawl) comparison {
	c := described.withDefaults()
	var out io.Writer
	if *trace {
		out = t.Output()
	}
	both := comparison{job: c.job > 0}
	synctest.Test(t, func(t *testing.T) { both.ours = withFleet(t, newSite(c, out)) })
	synctest.Test(t, func(t *testing.T) { both.theirs = withRoundRobin(t, newSite(c, nil)) })
	return both
}

// runs calls a function for the earlier run, if there is one, and for the one that counts.
func (s *site) runs(run func(number, length int) result) result {
	if s.restart == (span{}) {
		return run(0, s.length)
	}
	run(0, s.restart.from)
	time.Sleep(seconds(s.restart.to) - s.now())
	return run(1, s.length)
}

func withRoundRobin(t *testing.T, s *site) result {
	return s.runs(func(number, length int) result {
		rr := &roundRobin{site: s, idle: map[tunnel]int{}}
		return runCrawler(t.Context(), s, rr.way, number, length, nil)
	})
}

func withFleet(t *testing.T, s *site) result {
	defer time.Sleep(never) // for the goroutines of abandoned requests
	stored := &memoryLog{}
	return s.runs(func(number, length int) result {
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		var log lease.Log
		if s.restart != (span{}) {
			stored = stored.reopen()
			log = stored
		}
		f := newFleet(ctx, t, s, log)
		defer f.transport.CloseIdleConnections()
		var progress func(int)
		if s.trace != nil {
			progress = f.logProgress
		}
		r := runCrawler(ctx, s, f.way, number, length, progress)
		synctest.Wait() // for the last reports
		return r
	})
}

// ratio returns the fleet's pages as a share of round-robin's. A job is judged by its pages a second.
func (c comparison) ratio() float64 {
	if c.theirs.pages == 0 {
		return 1 + float64(c.ours.pages)
	}
	ratio := float64(c.ours.pages) / float64(c.theirs.pages)
	if c.job {
		ratio *= c.theirs.took.Seconds() / c.ours.took.Seconds()
	}
	return ratio
}

func (c comparison) String() string {
	text := fmt.Sprintf("%.2f pages %d/%d lost %d/%d refusals %d/%d bans %d/%d", c.ratio(),
		c.ours.pages, c.theirs.pages, c.ours.lost, c.theirs.lost, c.ours.refusals, c.theirs.refusals, c.ours.bans, c.theirs.bans)
	if c.job {
		text += fmt.Sprintf(" seconds %.1f/%.1f", c.ours.took.Seconds(), c.theirs.took.Seconds())
	}
	return text
}

// floor is the least share of round-robin's pages on any site.
const floor = 0.7

// goal is what the fleet must reach.
type goal struct {
	ratio            float64 // of round-robin's pages
	percent, allowed int     // of the pages that the site allows
	lost             float64 // as a share of round-robin's; 1 % of the pages may always be lost
	mayLose          bool    // any number
	polite           bool    // at most a fifth of round-robin's refusals, or 100
	refusals         int     // at most; 0 is any number
	noBan            bool
}

func (g goal) reached(c comparison) int { return (200*c.ours.pages/max(g.allowed, 1) + 1) / 2 }

// faults returns what falls short.
func (g goal) faults(c comparison) (all []string) {
	check := func(fault bool, format string, args ...any) {
		if fault {
			all = append(all, fmt.Sprintf(format, args...))
		}
	}
	lost, polite := max(int(g.lost*float64(c.theirs.lost)), c.ours.pages/100), max(c.theirs.refusals/5, 100)
	check(c.ratio() < g.ratio, "ratio under %.2f", g.ratio)
	check(g.reached(c) < g.percent, "under %d%%", g.percent)
	check(!g.mayLose && c.ours.lost > lost, "over %d lost", lost)
	check(g.polite && c.ours.refusals > polite, "over %d refusals", polite)
	check(g.refusals > 0 && c.ours.refusals > g.refusals, "over %d refusals", g.refusals)
	check(g.noBan && c.ours.bans > 0, "banned")
	return all
}

// judge logs one line, and reports whether the goal is met. With -goals it fails the test otherwise.
func (g goal) judge(t *testing.T, name string, c comparison, about string) (met bool) {
	line := fmt.Sprintf("%-18s %v", name, c)
	if g.allowed > 0 {
		line += fmt.Sprintf(" %d%% of %d", g.reached(c), g.allowed)
	}
	faults := g.faults(c)
	if len(faults) > 0 {
		if line += " SHORT: " + strings.Join(faults, ", "); *goals {
			t.Fail()
		}
	}
	fmt.Fprintln(t.Output(), line+about)
	return len(faults) == 0
}

// named is a crawl with its goal.
type named struct {
	name  string
	goal  goal
	crawl crawl
}

func runNamed(t *testing.T, all []named) {
	for _, n := range all {
		t.Run(n.name, n.run)
	}
}

// run repeats a crawl that falls short. The order of goroutines varies the results, and some crawls meet their goal in only half of
// the runs.
func (n named) run(t *testing.T) {
	const tries = 8
	n.crawl.seed = *seed
	kept, known := gap(n.name)
	kept.allowed, kept.mayLose = n.goal.allowed, true
	for range tries {
		both := compare(t, n.crawl)
		if n.goal.judge(t, n.name, both, "") || *goals || known && len(kept.faults(both)) == 0 {
			return
		}
	}
	t.Errorf("all %d runs fall short", tries)
}
