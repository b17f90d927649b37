package traffic

import (
	"bytes"
	"context"
	"encoding/json"
	"flag"
	"fmt"
	"io"
	"os"
	"os/exec"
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
)

// BenchmarkYield prints the table of the README: the same crawler with round-robin and under "proxyfleet run", on real rate limiters.
// The crawls mostly wait, so all run concurrently, each with a site and proxies of its own.
func BenchmarkYield(b *testing.B) {
	vary := strings.Fields(strings.ReplaceAll(*yieldVary, ",", " "))
	for _, word := range vary {
		if !slices.Contains([]string{"cookie", "query", "token"}, word) {
			b.Fatalf("-vary: %q is not cookie, query or token", word)
		}
	}
	if *yieldRuns < 1 || *yieldLength <= 0 {
		b.Fatal("-runs and -duration must be positive")
	}
	rows := measureYield(b, yieldCrawler{Length: *yieldLength, Vary: vary}, *yieldRuns, os.Stdout)
	fmt.Println("\nPages, refusals and lost pages of each crawl:")
	for _, row := range rows {
		fmt.Printf("  %s: round-robin %v, proxyfleet %v\n", row.name, row.roundRobin, row.fleet)
	}
	fmt.Printf("\nMedians of %d crawls of %v:\n\n", *yieldRuns, *yieldLength)
	fmt.Println("| limit for each address | round-robin: pages | refusals | lost pages | proxyfleet: pages | refusals | lost pages |")
	fmt.Println("|---|--:|--:|--:|--:|--:|--:|")
	for _, row := range rows {
		fmt.Printf("| %s | %s | %s |\n", row.name, medianCells(row.roundRobin), medianCells(row.fleet))
	}
	fmt.Println()
	b.ReportMetric(0, "ns/op")
}

// TestYieldBenchmark checks that each crawl gets pages, and that its count agrees with the log of its site.
func TestYieldBenchmark(t *testing.T) {
	t.Parallel()
	for _, row := range measureYield(t, yieldCrawler{Length: 15 * time.Second}, 1, t.Output()) {
		for _, c := range slices.Concat(row.roundRobin, row.fleet) {
			if served, _ := c.site.logged(); c.pages == 0 || c.pages > served {
				t.Errorf("%s: the crawler has counted %d pages, and the site %d\n%s", row.name, c.pages, served, &c.stderr)
			}
		}
	}
}

type yieldRow struct {
	name              string
	roundRobin, fleet []*yieldCrawl
}

func measureYield(t testing.TB, crawler yieldCrawler, runs int, progress io.Writer) (rows []yieldRow) {
	servers := limiters(t)
	fmt.Fprintln(progress, "Preparing the program, the sites and the proxies.")
	program := world.Build(t)
	var all []*yieldCrawl
	for _, l := range servers {
		crawler.Workers = l.workers
		rotating := crawler
		rotating.RoundRobin = true
		row := yieldRow{name: l.name}
		for range runs {
			row.roundRobin = append(row.roundRobin, &yieldCrawl{crawler: rotating, site: startLimitedSite(t, l)})
			row.fleet = append(row.fleet, &yieldCrawl{crawler: crawler, site: startLimitedSite(t, l)})
		}
		rows = append(rows, row)
		all = slices.Concat(all, row.roundRobin, row.fleet)
	}
	for _, c := range all {
		c.start(t, program)
	}
	showProgress(t.Context(), progress, all, crawler.Length)
	for _, c := range all {
		c.wait(t)
	}
	return rows
}

func showProgress(ctx context.Context, w io.Writer, all []*yieldCrawl, length time.Duration) {
	const step = 15 * time.Second
	for left := length; left > 0; left -= step {
		total := 0
		for _, c := range all {
			pages, _ := c.site.logged()
			total += pages
		}
		fmt.Fprintf(w, "%6v left: %s pages in %d crawls\n", left, withCommas(total), len(all))
		pause.For(ctx, min(left, step))
	}
}

// yieldCrawl is one run of the crawler.
type yieldCrawl struct {
	crawler               yieldCrawler
	site                  *limitedSite
	process               *exec.Cmd
	stdout, stderr        bytes.Buffer
	pages, refusals, lost int
}

func (c *yieldCrawl) String() string { return fmt.Sprintf("%d/%d/%d", c.pages, c.refusals, c.lost) }

func (c *yieldCrawl) start(t testing.TB, program world.Program) {
	self, err := os.Executable()
	testenv.Check(t, err)
	description, err := json.Marshal(c.crawler)
	testenv.Check(t, err)
	args := []string{self, "crawler", string(description)}
	if !c.crawler.RoundRobin {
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

func (c *yieldCrawl) wait(t testing.TB) {
	if err := c.process.Wait(); err != nil {
		t.Fatalf("%s: %v\n%s", c.process, err, &c.stderr)
	}
	_, err := fmt.Fscan(&c.stdout, &c.pages, &c.lost)
	testenv.Check(t, err)
	_, c.refusals = c.site.logged()
}

func medianCells(crawls []*yieldCrawl) string {
	var pages, refusals, lost []int
	for _, c := range crawls {
		pages = append(pages, c.pages)
		refusals = append(refusals, c.refusals)
		lost = append(lost, c.lost)
	}
	var cells []string
	for _, column := range [][]int{pages, refusals, lost} {
		slices.Sort(column)
		cells = append(cells, withCommas(column[len(column)/2]))
	}
	return strings.Join(cells, " | ")
}

func withCommas(n int) string {
	if n < 1000 {
		return fmt.Sprint(n)
	}
	return fmt.Sprintf("%s,%03d", withCommas(n/1000), n%1000)
}
