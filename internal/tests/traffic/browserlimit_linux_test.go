package traffic

import (
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/proxyfleet/fleet/internal/testbed/realproxy"
	"github.com/proxyfleet/fleet/internal/testbed/testenv"
	"github.com/proxyfleet/fleet/internal/testbed/world"
)

var (
	browserProxies = flag.Int("browser-proxies", 4, "the proxies of BenchmarkBrowserAtALimit")
	browserRate    = flag.Int("browser-rate", 6, "the documents that its site allows an address in a minute")
	browserTime    = flag.Duration("browser-time", 270*time.Second, "the time in which that site allows all pages of the benchmark")
)

// browserBurst is the documents that an address gets at once, and assetsPerPage the images of each.
const browserBurst, assetsPerPage = 3, 30

// browserLimit is a site that limits the documents of each address, and not their images.
type browserLimit struct{ addresses, perMinute int }

// allows returns the pages that all addresses may get in some time.
func (l browserLimit) allows(d time.Duration) float64 {
	return float64(l.addresses) * (browserBurst + d.Minutes()*float64(l.perMinute))
}

// The Playwright example loses no page and no image at a limit, and the summary counts what nginx has logged.
// TestCrawlWithTurnsGetsWhatTheSiteAllows of package gateway bounds its share of the limit and its refusals, in virtual time.
// It is not parallel, because two browsers leave the clients of other tests too little CPU.
func TestBrowserAtALimit(t *testing.T) {
	for name, c := range startBrowsers(t, browserLimit{addresses: 3, perMinute: 6}, 30*time.Second) {
		t.Run(name, func(t *testing.T) { c.check(t) })
	}
}

// BenchmarkBrowserAtALimit reports which share of the limit the Playwright example gets. It needs an idle machine and about six
// minutes, with -benchtime 1x.
func BenchmarkBrowserAtALimit(b *testing.B) {
	limit := browserLimit{*browserProxies, *browserRate}
	for name, c := range startBrowsers(b, limit, *browserTime) {
		b.ReportMetric(float64(c.pages)/limit.allows(c.check(b)), name+"-share")
	}
	b.ReportMetric(0, "ns/op")
}

// startBrowsers starts a crawl with TLS inspection and one without, each of as many pages as its nginx allows in some time.
func startBrowsers(t testing.TB, limit browserLimit, length time.Duration) map[string]browserCrawl {
	program, w := world.Build(t), world.New(t)
	hosts := []string{"www." + world.Host(0), "img." + world.Host(0), "static." + world.Host(0), world.Host(1)}
	var exits []string
	for i := range limit.addresses {
		exits = append(exits, w.Address(i+1))
	}
	shared := user{
		TB: t, world: w, program: program, patience: 10 * time.Minute,
		probeURL: fmt.Sprintf("https://%s:%d/", hosts[0], realproxy.NginxAt(t, w.SiteAddress(), w.Certificate(), "return 204;")),
		list:     w.Write("proxies.txt", strings.Join(realproxy.Exits(t, strings.Join(hosts, " "), w.SiteAddress(), exits...), "\n")),
	}
	example := filepath.Join(npmInstall(t, "../../../examples/playwright"), "crawl.mjs")
	env := []string{"PATH=" + os.Getenv("PATH"), "SSL_CERT_FILE=" + w.Write("ca.pem", w.CA), "CHROMIUM=" + shared.chromium()}

	crawls := map[string]browserCrawl{} // both start before the first is checked, because they mostly wait
	for name, flags := range map[string][]string{"passthrough": nil, "inspected": {"--gateway-inspect", "*." + world.Host(0)}} {
		c := browserCrawl{user: shared, log: filepath.Join(t.TempDir(), "access.log"), pages: int(limit.allows(length))}
		port := realproxy.NginxAt(t, w.SiteAddress(), w.Certificate(), shopDirectives(c.log, hosts[1:]),
			fmt.Sprintf("limit_req_zone $binary_remote_addr zone=address:1m rate=%dr/m;", limit.perMinute), "log_format brief '$msec $status $request_uri';")
		command := []string{"node", example}
		for i := range c.pages {
			command = append(command, fmt.Sprintf("https://%s:%d/p/%d", hosts[0], port, i))
		}
		c.inspected = flags != nil
		c.home = t.TempDir()
		c.env = append(slices.Clip(env), "HOME="+c.home, "TMPDIR="+c.home)
		c.job = c.startWhenReady(len(exits), append(flags, "--gateway-ask-login"), command...)
		crawls[name] = c
	}
	return crawls
}

// shopDirectives returns a site whose documents have their images on some hosts. A return would come before the limit.
func shopDirectives(log string, hosts []string) string {
	var images strings.Builder
	for i := range assetsPerPage {
		fmt.Fprintf(&images, `<img src="https://%s:$server_port/a$request_uri/%d">`, hosts[i%len(hosts)], i)
	}
	return fmt.Sprintf(`access_log %s brief;
		location /p/ { limit_req zone=address burst=%d nodelay; limit_req_status 429; try_files /none @page; }
		location @page { default_type text/html; return 200 '<title>$request_uri</title><link rel="icon" href="data:,">%s'; }
		location /a/ { empty_gif; }`, log, browserBurst-1, &images)
}

type browserCrawl struct {
	user
	job       *job
	pages     int
	inspected bool
	log       string // the path of nginx's
}

// check waits for the end of the crawl, and returns how long it has taken.
func (c browserCrawl) check(t testing.TB) time.Duration {
	c.TB = t
	output, said := c.finish(c.job, 0), c.job.stderr.String()
	t.Logf("the end of standard error:\n%s", said[max(0, len(said)-2500):])
	if got := strings.Count(output, "200 https://"); got != c.pages || strings.Contains(said, "Timeout") {
		t.Errorf("%d of %d pages have loaded, or a load has timed out", got, c.pages)
	}
	counts, took := c.logged(t)
	t.Logf("%d pages in %v; nginx has logged %v", c.pages, took.Round(time.Second), counts)
	// Tests of other packages add network interfaces, and Chromium then aborts its requests.
	const aborted = 2
	if counts["200 a"] < (c.pages-aborted)*assetsPerPage {
		t.Error("the crawl has lost images")
	}
	failed := strconv.Itoa(strings.Count(said, "net::ERR_NETWORK_CHANGED"))
	if c.inspected { // a 429 that reaches the browser counts
		failed = `\d+`
	}
	row := fmt.Sprintf(`(?m)^%s +%d +%d +%s `, world.Host(0), c.pages, counts["429 p"], failed)
	if !regexp.MustCompile(row).MatchString(said) || strings.Contains(said, "traffic to "+world.Host(1)) {
		t.Errorf("the summary has no row %s, or has advice on the CDN", row)
	}
	return took
}

// logged returns the number of requests by status and folder, and the time from the first to the last.
func (c browserCrawl) logged(t testing.TB) (counts map[string]int, took time.Duration) {
	text, err := os.ReadFile(c.log)
	testenv.Check(t, err)
	counts = map[string]int{}
	var first, at float64
	for line := range strings.Lines(string(text)) {
		var status, path string
		_, err := fmt.Sscan(line, &at, &status, &path)
		testenv.Check(t, err)
		if first == 0 {
			first = at
		}
		folder, _, _ := strings.Cut(path[1:], "/")
		counts[status+" "+folder]++
	}
	return counts, time.Duration((at - first) * float64(time.Second))
}
