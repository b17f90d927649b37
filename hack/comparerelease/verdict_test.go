package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"strings"
	"testing"
)

// noisy returns a runner whose runs differ as much as those of a site with random errors. Runners with the same luck differ only by change.
func noisy(luck uint64, change func(r *run, seed int)) runner {
	return func(_ context.Context, _ string, firstSeed, seeds int) (runs []run, _ error) {
		for seed := firstSeed; seed < firstSeed+seeds; seed++ {
			dice := rand.New(rand.NewPCG(luck, uint64(seed)))
			r := run{Pages: 500 + 500*dice.Float64(), Seconds: 60, Lost: 10 * dice.ExpFloat64(), Bans: float64(dice.IntN(2))}
			change(&r, seed)
			runs = append(runs, r)
		}
		return runs, nil
	}
}

func unchanged(*run, int) {}

func judge(t *testing.T, old, current runner, accepted map[string]string) error {
	crawls := []*crawl{{name: "shop"}}
	if err := measureAll(t.Context(), crawls, old, current); err != nil {
		return err
	}
	return report(io.Discard, crawls, accepted, false)
}

func TestWorseCrawlFailsUnlessAccepted(t *testing.T) {
	for name, change := range map[string]func(*run, int){
		"fewer pages":                 func(r *run, _ int) { r.Pages /= 2 },
		"slower job":                  func(r *run, _ int) { r.Seconds *= 2 },
		"lost pages":                  func(r *run, _ int) { r.Lost += 100 },
		"lost pages in every other":   func(r *run, seed int) { r.Lost += float64(seed % 2 * 100) },
		"more pages, but more losses": func(r *run, _ int) { r.Pages, r.Lost = 2*r.Pages, 500 },
		"bans":                        func(r *run, _ int) { r.Bans += 2 },
		"paid bytes":                  func(r *run, _ int) { r.Paid = 100_000 },
		"failed checks":               func(r *run, _ int) { r.Failed = true },
	} {
		t.Run(name, func(t *testing.T) {
			old, current := noisy(1, unchanged), noisy(2, change)
			if err := judge(t, old, current, nil); err == nil || !strings.Contains(err.Error(), "shop") {
				t.Errorf("got %v, want an error that names the crawl", err)
			}
			if err := judge(t, old, current, map[string]string{"shop": "it is the price of something"}); err != nil {
				t.Errorf("with a reason: %v", err)
			}
		})
	}
}

func TestChanceAndGainsPass(t *testing.T) {
	better := func(r *run, _ int) { r.Pages, r.Lost, r.Bans = 2*r.Pages, 0, 0 }
	for luck := range uint64(100) {
		for _, change := range []func(*run, int){unchanged, better} {
			if err := judge(t, noisy(2*luck, unchanged), noisy(2*luck+1, change), nil); err != nil {
				t.Errorf("luck %d: %v", luck, err)
			}
		}
	}
}

func TestSmallLossAtAllDrawnSitesFails(t *testing.T) {
	var crawls []*crawl
	for i := range 100 {
		crawls = append(crawls, &crawl{name: fmt.Sprint("site-", i), drawn: true})
	}
	if err := measureAll(t.Context(), crawls, noisy(1, unchanged), noisy(1, func(r *run, _ int) { r.Pages *= 0.95 })); err != nil {
		t.Fatal(err)
	}
	if err := report(io.Discard, withTotal(crawls), nil, false); err == nil || strings.Contains(err.Error(), "site-1") {
		t.Errorf("got %v, want an error for the total alone", err)
	}
}

func TestBrokenSimulatorIsNoSuccess(t *testing.T) {
	broken := func(_ context.Context, _ string, _, seeds int) ([]run, error) {
		return parseRuns([]byte("run {\"pages\":1,\"seconds\":1}\npanic: deadlock\n"), seeds)
	}
	if err := judge(t, noisy(1, unchanged), broken, nil); err == nil || errors.Is(err, context.Canceled) {
		t.Errorf("got %v, want the error of the simulator", err)
	}
}

func TestAcceptedCrawlNeedsAReason(t *testing.T) {
	if got, err := parseAccepted("# comment\n\nshop  it pays less\n"); err != nil || len(got) != 1 || got["shop"] != "it pays less" {
		t.Errorf("got %q, %v", got, err)
	}
	if _, err := parseAccepted("shop\n"); err == nil {
		t.Error("a crawl without a reason is accepted")
	}
}

func TestWorstRunOfAWorseCrawlIsExplained(t *testing.T) {
	crawls := []*crawl{{name: "shop"}, {name: "accepted"}}
	worse := noisy(1, func(r *run, seed int) { r.Lost += 100 + map[int]float64{7: 10}[seed] })
	if err := measureAll(t.Context(), crawls, noisy(1, unchanged), worse); err != nil {
		t.Fatal(err)
	}
	var out strings.Builder
	err := explain(t.Context(), &out, crawls, map[string]string{"accepted": "a reason"}, func(_ context.Context, name string, seed int) ([]string, error) {
		return []string{fmt.Sprint(name, "/", seed)}, nil
	})
	if got := out.String(); err != nil || !strings.Contains(got, "shop/7") || strings.Contains(got, "accepted") {
		t.Errorf("got %q, %v", got, err)
	}
}
