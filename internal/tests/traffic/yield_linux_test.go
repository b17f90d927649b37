package traffic

import (
	"bytes"
	"context"
	"encoding/json"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/proxyfleet/fleet/internal/pause"
	"github.com/proxyfleet/fleet/internal/testbed/poll"
	"github.com/proxyfleet/fleet/internal/testbed/testenv"
	"github.com/proxyfleet/fleet/internal/testbed/world"
)

var (
	yieldLength = flag.Duration("duration", 5*time.Minute, "length of each crawl of BenchmarkYield")
	yieldRuns   = flag.Int("runs", 3, "number of crawls of which BenchmarkYield prints the median")
	yieldVary   = flag.String("vary", "", "what the requests of BenchmarkYield carry: cookie, query or token (one for each worker), separated by commas")
	yieldChart  = flag.String("chart", "", "SVG file into which BenchmarkYield draws its result")
)

// BenchmarkYield runs the same crawler with each strategy on real rate limiters. It prints the table of measurements.md, and draws the
// chart of the README.
func BenchmarkYield(b *testing.B) {
	vary := strings.Fields(strings.ReplaceAll(*yieldVary, ",", " "))
	for _, word := range vary {
		if !slices.Contains([]string{"cookie", "query", "token"}, word) {
			b.Fatalf("-vary: %q is not cookie, query or token", word)
		}
	}
	if *yieldRuns%2 != 1 || *yieldLength <= 0 {
		b.Fatal("-runs must be positive and odd, and -duration positive")
	}
	fmt.Println("Preparing the program and the sites.")
	program, rows := world.Build(b), newYieldRows(b)
	for run := range *yieldRuns {
		valid := b.Run(fmt.Sprintf("run=%d", run+1), func(b *testing.B) {
			measureYield(b, program, rows, yieldCrawler{Length: *yieldLength, Vary: vary})
		})
		if !valid {
			return
		}
	}
	printYield(rows)
	for _, row := range rows {
		testenv.Check(b, row.validate())
	}
	if *yieldChart != "" {
		testenv.Check(b, os.MkdirAll(filepath.Dir(*yieldChart), 0o750))
		testenv.Check(b, os.WriteFile(*yieldChart, []byte(drawYield(rows)), 0o600))
		fmt.Println("The chart is in", *yieldChart)
	}
}

// mostLag is how late timers may be on average. A busier machine slows the crawls, and breaks the spacing of the tuned delay.
const mostLag = 3 * time.Millisecond

// measureYield adds one crawl for each strategy to each row. The crawls mostly wait, so they run concurrently.
func measureYield(b *testing.B, program world.Program, rows []yieldRow, crawler yieldCrawler) {
	all := startYield(b, program, rows, crawler)
	lag := showProgress(b.Context(), all, crawler.Length)
	for _, c := range all {
		c.wait(b)
	}
	b.ReportMetric(0, "ns/op")
	b.ReportMetric(1e3*lag.Seconds(), "lag-ms")
	if lag > mostLag {
		b.Fatalf("the machine was too busy for valid figures, with timers %v late on average: stop other work", lag)
	}
}

func printYield(rows []yieldRow) {
	fmt.Println("\nPages, refusals and lost pages of each crawl:")
	for _, row := range rows {
		fmt.Printf("  %s\n", row.name)
		for _, s := range strategies() {
			fmt.Printf("    %-18s %v\n", s, row.crawls[s])
		}
	}
	fmt.Printf("\nMedians of %d crawls of %v:\n\n", *yieldRuns, *yieldLength)
	fmt.Print("| pages / refusals / lost pages |")
	for _, s := range strategies() {
		fmt.Printf(" %s |", s)
	}
	fmt.Printf("\n|---|%s\n", strings.Repeat("--:|", len(strategies())))
	for _, row := range rows {
		fmt.Printf("| %s |", row.name)
		for _, s := range strategies() {
			m := row.medians(s)
			fmt.Printf(" %s / %s / %s |", withCommas(m.pages), withCommas(m.refusals), withCommas(m.lost))
		}
		fmt.Println()
	}
	fmt.Println()
}

// TestYieldBenchmark checks that each crawl gets pages, and accounts for all of them.
func TestYieldBenchmark(t *testing.T) {
	t.Parallel()
	const pages = 12
	rows := newYieldRows(t)
	all := startYield(t, world.Build(t), rows, yieldCrawler{Length: poll.Patience, Pages: pages})
	for _, c := range all {
		c.wait(t)
		if c.pages+c.lost != pages {
			t.Fatalf("%s: of %d pages, %d have arrived and %d are lost\n%s", c.process, pages, c.pages, c.lost, &c.stderr)
		}
	}
}

// yieldRow has the crawls of one kind of site.
type yieldRow struct {
	limiter
	crawls map[strategy][]*yieldCrawl
}

func newYieldRows(t testing.TB) (rows []yieldRow) {
	for _, l := range limiters(t) {
		rows = append(rows, yieldRow{l, map[strategy][]*yieldCrawl{}})
	}
	return rows
}

type yieldCounts struct{ pages, refusals, lost int }

// medians returns the median of each count by itself.
func (r yieldRow) medians(s strategy) yieldCounts {
	var pages, refusals, lost []int
	for _, c := range r.crawls[s] {
		pages = append(pages, c.pages)
		refusals = append(refusals, c.refusals)
		lost = append(lost, c.lost)
	}
	middle := func(counts []int) int { return slices.Sorted(slices.Values(counts))[len(counts)/2] }
	return yieldCounts{middle(pages), middle(refusals), middle(lost)}
}

// validate returns an error if the row is no fair comparison.
func (r yieldRow) validate() error {
	if refusals := r.medians(withRoundRobin).refusals; (refusals == 0) != (r.name == noLimit) {
		return fmt.Errorf("%s: round-robin got %d refusals, so the site is broken or the crawls are too short", r.name, refusals)
	}
	if tuned := r.medians(withFixedDelay); r.delay > 0 && 50*tuned.refusals > tuned.pages {
		return fmt.Errorf("%s: the tuned delay got %d refusals for %d pages, so it does not fit the limit: stop other work", r.name, tuned.refusals, tuned.pages)
	}
	return nil
}

func TestYieldRowIsValidated(t *testing.T) {
	limited := limiter{name: "limit", delay: time.Second}
	for name, test := range map[string]struct {
		limiter
		plain, tuned int // refusals for 1,000 pages
		valid        bool
	}{
		"no limit":                {limiter{name: noLimit}, 0, 0, true},
		"limit":                   {limited, 500, 20, true},
		"bans":                    {limiter{name: "bans"}, 500, 500, true},
		"refusals without limit":  {limiter{name: noLimit}, 1, 0, false},
		"limit without refusals":  {limited, 0, 0, false},
		"delay that does not fit": {limited, 500, 21, false},
	} {
		row := yieldRow{test.limiter, map[strategy][]*yieldCrawl{
			withRoundRobin: {{yieldCounts: yieldCounts{pages: 1000, refusals: test.plain}}},
			withFixedDelay: {{yieldCounts: yieldCounts{pages: 1000, refusals: test.tuned}}},
		}}
		if err := row.validate(); (err == nil) != test.valid {
			t.Errorf("%s: got the error %v, want valid = %t", name, err, test.valid)
		}
	}
}

// startYield starts one crawl for each row and strategy, each with a site and proxies of its own, and adds them to the rows.
func startYield(t testing.TB, program world.Program, rows []yieldRow, crawler yieldCrawler) (all []*yieldCrawl) {
	for _, row := range rows {
		crawler.Workers = row.workers
		crawler.Delay = row.delay
		crawler.BadURLs = row.badURLs
		for _, s := range strategies() {
			crawler.Strategy = s
			c := &yieldCrawl{crawler: crawler, site: startLimitedSite(t, row.limiter)}
			row.crawls[s] = append(row.crawls[s], c)
			all = append(all, c)
		}
	}
	for _, c := range all {
		c.start(t, program)
	}
	return all
}

// showProgress lasts as long as the crawls, and returns how late its timers were on average.
func showProgress(ctx context.Context, all []*yieldCrawl, length time.Duration) (lag time.Duration) {
	const tick, ticksPerLine = 100 * time.Millisecond, 150
	ticks := 0
	for end := time.Now().Add(length); time.Now().Before(end); ticks++ {
		if ticks%ticksPerLine == 0 {
			total := 0
			for _, c := range all {
				pages, _ := c.site.logged()
				total += pages
			}
			fmt.Printf("%6v left: %s pages in %d crawls\n", time.Until(end).Round(time.Second), withCommas(total), len(all))
		}
		due := time.Now().Add(tick)
		pause.For(ctx, tick)
		lag += time.Since(due)
	}
	return lag / time.Duration(max(ticks, 1))
}

// yieldCrawl is one run of the crawler.
type yieldCrawl struct {
	yieldCounts
	crawler        yieldCrawler
	site           *limitedSite
	process        *exec.Cmd
	stdout, stderr bytes.Buffer
}

func (c *yieldCrawl) String() string { return fmt.Sprintf("%d/%d/%d", c.pages, c.refusals, c.lost) }

func (c *yieldCrawl) start(t testing.TB, program world.Program) {
	self, err := os.Executable()
	testenv.Check(t, err)
	description, err := json.Marshal(c.crawler)
	testenv.Check(t, err)
	args := []string{self, "crawler", string(description)}
	if c.crawler.Strategy == withFleet {
		args = slices.Insert(args, 0,
			string(program), "run", "--proxies", "proxies.txt", "--proxies-probe-url", world.ProbeURL, "--gateway-site-ca-file", "ca.pem", "--")
	}
	ctx, cancel := context.WithTimeout(t.Context(), c.crawler.Length+poll.Patience)
	t.Cleanup(cancel)
	c.process = exec.CommandContext(ctx, args[0], args[1:]...)
	c.process.Dir = c.site.dir
	c.process.Env = []string{"HOME=" + c.site.dir, "SSL_CERT_FILE=" + c.site.path("ca.pem")}
	c.process.Stdout = &c.stdout
	c.process.Stderr = &c.stderr
	c.process.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	testenv.Check(t, c.process.Start())
}

// wait takes the counts of the crawl when it has ended. It must have got pages, and its site must have logged them.
func (c *yieldCrawl) wait(t testing.TB) {
	if err := c.process.Wait(); err != nil {
		t.Fatalf("%s: %v\n%s", c.process, err, &c.stderr)
	}
	_, err := fmt.Fscan(&c.stdout, &c.pages, &c.lost)
	testenv.Check(t, err)
	if c.pages == 0 {
		t.Fatalf("%s has got no page\n%s", c.process, &c.stderr)
	}
	poll.Until(t, "the site has logged the pages", func() bool {
		served, _ := c.site.logged()
		return served >= c.pages
	})
	_, c.refusals = c.site.logged()
}

func withCommas(n int) string {
	if n < 1000 {
		return fmt.Sprint(n)
	}
	return fmt.Sprintf("%s,%03d", withCommas(n/1000), n%1000)
}
