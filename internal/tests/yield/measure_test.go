package yield

import (
	"cmp"
	"context"
	"flag"
	"fmt"
	"io"
	"runtime"
	"runtime/debug"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/proxyfleet/fleet/lease"
)

var (
	seed  = flag.Int("seed", 1, "the first seed of each named crawl")
	seeds = flag.Int("seeds", 5, "the number of seeds of each named crawl")
	goals = flag.Bool("goals", false, "fails on each crawl that misses its goal, also on the known gaps")
	trace = flag.Bool("trace", false, "logs the fleet's requests, reports, decisions and paces")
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

// traceOf returns the writer for -trace, or nil.
func traceOf(t *testing.T) io.Writer {
	if *trace {
		return t.Output()
	}
	return nil
}

// comparison has the results of both modes.
type comparison struct {
	ours, theirs result
	job          bool
}

func compare(t *testing.T, described crawl) comparison {
	c := described.withDefaults()
	out := traceOf(t)
	both := comparison{job: c.job > 0 || c.list > 0}
	synctest.Test(t, func(t *testing.T) {
		time.Sleep(seconds(c.seed)) // the fleet seeds its random numbers from the clock
		both.ours = withFleet(t, newSite(c, out))
	})
	synctest.Test(t, func(t *testing.T) { both.theirs = withRoundRobin(t, newSite(c, nil)) })
	return both
}

// through runs a crawl in one mode, without a trace.
func (c crawl) through(t *testing.T, mode func(*testing.T, *site) result) (r result) {
	synctest.Test(t, func(t *testing.T) {
		time.Sleep(seconds(c.seed))
		r = mode(t, newSite(c.withDefaults(), traceOf(t)))
	})
	return r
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
		rr := &roundRobin{site: s, idle: map[tunnel][]time.Duration{}}
		return runCrawler(t.Context(), s, rr.way, number, length, nil)
	})
}

func withDomainBackoff(t *testing.T, s *site) result {
	return s.runs(func(number, length int) result {
		rr := &roundRobin{site: s, idle: map[tunnel][]time.Duration{}}
		return runCrawler(t.Context(), s, backingOff(rr.way), number, length, nil)
	})
}

func withFleet(t *testing.T, s *site) result {
	defer s.printDecisions()
	if s.gateway {
		return withGateway(t, s)
	}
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
		defer f.close()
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

// median returns the middle one of a figure.
func median[T any, F cmp.Ordered](all []T, figure func(T) F) F {
	var figures []F
	for _, x := range all {
		figures = append(figures, figure(x))
	}
	slices.Sort(figures)
	return figures[len(figures)/2]
}

func medianResult(all []result) result {
	return result{
		pages:    median(all, func(r result) int { return r.pages }),
		lost:     median(all, func(r result) int { return r.lost }),
		refusals: median(all, func(r result) int { return r.refusals }),
		bans:     median(all, func(r result) int { return r.bans }),
		paid:     median(all, func(r result) int { return r.paid }),
		took:     median(all, func(r result) time.Duration { return r.took }),
		stall:    median(all, func(r result) time.Duration { return r.stall }),
	}
}
