package traffic

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/proxyfleet/fleet/internal/testbed/poll"
	"github.com/proxyfleet/fleet/internal/testbed/testenv"
	"github.com/proxyfleet/fleet/internal/testbed/world"
)

const (
	yieldWorkers = 16
	manyRetries  = 100
	yieldOrigin  = "https://shop.test"
	tunedDelay   = "tuned delay"
)

// yieldCrawler is a program that reads a [yieldJob] from job.json. For each page that arrives, it
// prints a line with the URL, a space, and the text up to the first semicolon.
type yieldCrawler struct {
	name         string
	command, env []string
	// retries defaults to the program's own default.
	retries      int
	autoThrottle bool
	// fleet is whether the command runs under proxyfleet, and so gets no list of proxies.
	fleet bool
}

// yieldCrawlers returns the crawlers of the benchmark, after it has checked that they are installed.
func yieldCrawlers(t testing.TB) []yieldCrawler {
	scripts, err := filepath.Abs("testdata/yield")
	testenv.Check(t, err)
	scrapy := yieldCrawler{
		name:    "Scrapy, rotating proxies",
		command: []string{pinnedPython(t, scripts+"/requirements.txt"), scripts + "/spider.py"},
		env:     []string{"PYTHONPATH=" + os.Getenv("PYTHONPATH")},
	}
	throttled := scrapy
	throttled.name = "Scrapy, rotating proxies, AutoThrottle"
	throttled.autoThrottle = true
	crawlee := yieldCrawler{
		name:    "Crawlee, session pool",
		command: []string{testenv.Installed(t, "node", "nodejs"), scripts + "/crawlee.cjs"},
		env:     []string{"NODE_PATH=" + filepath.Join(npmInstall(t, "testdata/direct"), "node_modules")},
	}

	program := world.Build(t)
	return []yieldCrawler{
		scrapy, scrapy.withManyRetries(), throttled, throttled.withManyRetries(), scrapy.under(program, "Scrapy"),
		crawlee, crawlee.withManyRetries(), crawlee.under(program, "Crawlee"),
		tunedCrawler(t),
	}
}

func tunedCrawler(t testing.TB) yieldCrawler {
	self, err := os.Executable()
	testenv.Check(t, err)
	return yieldCrawler{name: tunedDelay, command: []string{self, "crawler"}, env: []string{"SSL_CERT_FILE=ca.pem"}, retries: manyRetries}
}

func (c yieldCrawler) withManyRetries() yieldCrawler {
	c.name += fmt.Sprintf(", %d retries", manyRetries)
	c.retries = manyRetries
	return c
}

// under returns the crawler under "proxyfleet run". The flags only say where proxies and site are.
func (c yieldCrawler) under(program world.Program, tool string) yieldCrawler {
	run := []string{string(program), "run", "--proxies", "proxies.txt", "--proxies-probe-url", world.ProbeURL, "--gateway-site-ca-file", "ca.pem", "--"}
	c.name = tool + " under proxyfleet"
	c.command = slices.Concat(run, c.command)
	c.fleet = true
	return c
}

// pinnedPython returns the Python of [testenv.Python], if it has the versions in a requirements file.
func pinnedPython(t testing.TB, requirements string) string {
	const printVersions = `import scrapy, rotating_proxies
print(f"scrapy=={scrapy.__version__}\nscrapy-rotating-proxies=={rotating_proxies.__version__}")`
	want, err := os.ReadFile(requirements)
	testenv.Check(t, err)
	ctx, cancel := context.WithTimeout(t.Context(), poll.Patience)
	defer cancel()

	python := testenv.Python(t)
	if got, err := exec.CommandContext(ctx, python, "-c", printVersions).Output(); err != nil || string(got) != string(want) {
		testenv.Unavailable(t, fmt.Errorf("%s needs %s. Install them, and name that Python:\n"+
			"python3 -m venv bin/venv && bin/venv/bin/pip install -r %s\nmake bench-yield PYTHON=$PWD/bin/venv/bin/python",
			python, strings.Join(strings.Fields(string(want)), " and "), requirements))
	}
	return python
}

// yieldJob is the content of job.json.
type yieldJob struct {
	Requests []yieldRequest `json:"requests"`
	Workers  int            `json:"workers"`
	// Proxies defaults to the proxy of the environment.
	Proxies      []string `json:"proxies"`
	Retries      int      `json:"retries"`
	AutoThrottle bool     `json:"autoThrottle"`
	// Delay and BadURLs are those of the [limiter]. Only the tuned crawler reads them.
	Delay   time.Duration  `json:"delay"`
	BadURLs *regexp.Regexp `json:"badURLs"`
}

type yieldRequest struct {
	URL     string            `json:"url"`
	Headers map[string]string `json:"headers"`
}

// yieldRequests returns the requests for some pages. vary has the words of the flag -vary.
func yieldRequests(pages int, vary []string) (requests []yieldRequest) {
	for page := range pages {
		r := yieldRequest{fmt.Sprint(yieldOrigin, "/page/", page), map[string]string{}}
		if slices.Contains(vary, "query") {
			r.URL += fmt.Sprint("?ref=", page)
		}
		if slices.Contains(vary, "cookie") {
			r.Headers["Cookie"] = "consent=yes"
		}
		if slices.Contains(vary, "token") {
			r.Headers["Authorization"] = fmt.Sprint("Bearer user-", page%yieldWorkers)
		}
		requests = append(requests, r)
	}
	return requests
}

func (j yieldJob) alwaysFails(r yieldRequest) bool {
	withoutQuery, _, _ := strings.Cut(r.URL, "?")
	return j.BadURLs != nil && j.BadURLs.MatchString(withoutQuery)
}

// count returns how many pages are in the output of a crawler, and how many more it could have got.
func (j yieldJob) count(output string) (arrived, missing int) {
	printed := map[string]bool{}
	for line := range strings.Lines(output) {
		printed[line] = true
	}
	for _, r := range j.Requests {
		if printed[r.URL+" page "+strings.TrimPrefix(r.URL, yieldOrigin)+"\n"] {
			arrived++
		} else if !j.alwaysFails(r) {
			missing++
		}
	}
	return arrived, missing
}

// A page counts once, and only with its own text. A URL that always fails is not missing.
func TestYieldJobCountsPages(t *testing.T) {
	job := yieldJob{Requests: yieldRequests(5, nil), BadURLs: regexp.MustCompile("4$")}
	arrived, missing := job.count(`https://shop.test/page/0 page /page/0
https://shop.test/page/0 page /page/0
https://shop.test/page/1 page /page/2
https://shop.test/page/2 Too Many Requests
`)
	if arrived != 1 || missing != 3 {
		t.Errorf("%d pages have arrived and %d are missing, want 1 and 3", arrived, missing)
	}
}
