package main

import (
	"context"
	"math"
	"slices"
)

// run is what the fleet has got in one run of a crawl.
type run struct {
	Pages, Seconds, Lost, Bans, Paid float64
	Failed                           bool // a check that holds for every crawl, such as that all leases come back
}

// A runner returns one run of a crawl for each seed.
type runner func(ctx context.Context, name string, firstSeed, seeds int) ([]run, error)

// figure is one thing by which runs are compared. A mean has changed if it differs by both margins.
type figure struct {
	name          string
	of            func(run) float64
	moreIsBetter  bool
	share, amount float64
}

func figures() []figure {
	failed := func(r run) float64 {
		if r.Failed {
			return 1
		}
		return 0
	}
	return []figure{
		{name: "pages a minute", of: func(r run) float64 { return 60 * r.Pages / r.Seconds }, moreIsBetter: true, share: 0.1},
		{name: "lost pages", of: func(r run) float64 { return r.Lost }, share: 0.5, amount: 5},
		{name: "bans", of: func(r run) float64 { return r.Bans }, share: 0.25, amount: 0.2},
		{name: "paid kB", of: func(r run) float64 { return r.Paid / 1000 }, share: 0.25, amount: 5},
		{name: "failed checks", of: failed, amount: 0.2},
	}
}

// certain is the score of a change that chance gives about once in a thousand comparisons. It takes at least ten seeds.
const certain = 3

// change compares one figure of the runs of both sides.
type change struct {
	figure
	old, current float64 // the means
	// score is the sum of the losses on each seed, in standard deviations of that sum if each loss could as well have been a gain.
	score float64
}

func (c change) loss() float64 {
	if c.moreIsBetter {
		return c.old - c.current
	}
	return c.current - c.old
}

func (c change) isLarge() bool { return math.Abs(c.loss()) > max(c.share*c.old, c.amount) }

func (c change) looksWorse() bool { return c.isLarge() && c.loss() > 0 }

func (c change) isWorse() bool { return c.looksWorse() && c.score > certain }

// crawl has the runs of both sides, in the order of their seeds.
type crawl struct {
	name         string
	drawn, total bool
	old, current []run
}

// measure runs a crawl on more and more seeds, while it looks worse and that may be chance.
func (c *crawl) measure(ctx context.Context, old, current runner) error {
	rounds := []int{3, 12, 30}
	if c.drawn {
		rounds = []int{1, 2, 12, 30}
	}
	for _, seeds := range rounds {
		firstSeed := len(c.old) + 1
		before, err := old(ctx, c.name, firstSeed, seeds)
		if err != nil {
			return err
		}
		after, err := current(ctx, c.name, firstSeed, seeds)
		if err != nil {
			return err
		}
		c.old = append(c.old, before...)
		c.current = append(c.current, after...)
		if changes := c.changes(); !slices.ContainsFunc(changes, change.looksWorse) || slices.ContainsFunc(changes, change.isWorse) {
			break
		}
	}
	return nil
}

func (c *crawl) changes() (all []change) {
	for _, f := range figures() {
		if c.total { // a small loss at many sites is certain too
			f.share /= 3
		}
		all = append(all, c.changeOf(f))
	}
	return all
}

func (c *crawl) changeOf(f figure) change {
	all, squares := change{figure: f}, 0.0
	for i := range c.old {
		one := change{figure: f, old: f.of(c.old[i]), current: f.of(c.current[i])}
		all.old += one.old / float64(len(c.old))
		all.current += one.current / float64(len(c.old))
		all.score += one.loss()
		squares += one.loss() * one.loss()
	}
	if squares > 0 {
		all.score /= math.Sqrt(squares)
	}
	return all
}

// worstSeed returns the seed on which a figure has lost most.
func (c *crawl) worstSeed(f figure) int {
	var losses []float64
	for i := range c.old {
		losses = append(losses, change{figure: f, old: f.of(c.old[i]), current: f.of(c.current[i])}.loss())
	}
	return slices.Index(losses, slices.Max(losses)) + 1
}

// withTotal adds a crawl that has the first run of each drawn site.
func withTotal(crawls []*crawl) []*crawl {
	total := &crawl{name: "drawn-sites", total: true}
	for _, c := range crawls {
		if c.drawn {
			total.old = append(total.old, c.old[0])
			total.current = append(total.current, c.current[0])
		}
	}
	if len(total.old) == 0 {
		return crawls
	}
	return append(slices.Clip(crawls), total)
}
