package toxiproxy

import (
	"bufio"
	"context"
	"crypto/tls"
	"encoding/json"
	"fmt"
	"io"
	"log"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"regexp"
	"strings"
	"sync"
	"testing"

	"github.com/proxyfleet/fleet/internal/testbed/double"
	"github.com/proxyfleet/fleet/internal/testbed/poll"
	"github.com/proxyfleet/fleet/internal/testbed/testenv"
	"github.com/proxyfleet/fleet/internal/testbed/world"
	"github.com/proxyfleet/fleet/traffic"
)

const (
	pageSize = 100_000
	// patience is curl's timeout in seconds. It is twice what the fleet needs to find a silence.
	patience = 120
	// timedOut is curl's exit code after that.
	timedOut = 28
)

// bed is what all crawls share.
type bed struct {
	*world.World
	program          world.Program
	squids           []string
	probeURL, caFile string
}

// crawl is a shell under "proxyfleet run", with a site and links of its own.
type crawl struct {
	*testing.T
	links []link
	site  string

	process *exec.Cmd
	input   io.WriteCloser
	output  *bufio.Scanner
	stderr  double.Log

	asked, lost int // as curl has seen it

	mu     sync.Mutex
	posts  map[string]int // by URL
	onPost func(link)     // is called before the next POST is answered
}

func (b bed) startCrawl(t *testing.T, http2 bool) *crawl {
	c, dir := &crawl{T: t, posts: map[string]int{}}, t.TempDir()
	var list strings.Builder
	for _, squid := range b.squids {
		l := startLink(t, squid)
		c.links = append(c.links, l)
		fmt.Fprintln(&list, l.url)
	}
	testenv.Check(t, os.WriteFile(dir+"/proxies.txt", []byte(list.String()), 0o600))
	c.site = b.startSite(t, c, http2)

	ctx, cancel := context.WithTimeout(t.Context(), 3*poll.Patience)
	t.Cleanup(cancel)
	c.process = exec.CommandContext(ctx, string(b.program), "run", "--proxies", "proxies.txt", "--proxies-probe-url", b.probeURL, "--", "sh")
	c.process.Env = []string{"PATH=" + os.Getenv("PATH"), "HOME=" + dir, "TMPDIR=" + dir, "SSL_CERT_FILE=" + b.caFile, "PROGRAM=" + string(b.program)}
	c.process.Dir, c.process.Stderr = dir, &c.stderr
	var err error
	c.input, err = c.process.StdinPipe()
	testenv.Check(t, err)
	output, err := c.process.StdoutPipe()
	testenv.Check(t, err)
	c.output = bufio.NewScanner(output)
	testenv.Check(t, c.process.Start())
	t.Cleanup(func() {
		if t.Failed() {
			t.Logf("standard error:\n%s", &c.stderr)
		}
	})
	poll.Until(t, "all proxies are Ready", func() bool { return len(c.run(`"$PROGRAM" get proxies --phase Ready -o name`)) == len(c.links) })
	return c
}

// startSite returns the URL of a site that only the Squids can resolve.
func (b bed) startSite(t *testing.T, h http.Handler, http2 bool) string {
	site := httptest.NewUnstartedServer(h)
	site.TLS, site.EnableHTTP2 = &tls.Config{Certificates: []tls.Certificate{b.Certificate()}}, http2
	site.Config.ErrorLog = log.New(io.Discard, "", 0) // it would log each broken handshake
	site.StartTLS()
	t.Cleanup(site.Close)
	return strings.Replace(site.URL, "127.0.0.1", world.Host(0), 1)
}

func (c *crawl) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if r.Method == http.MethodPost {
		exit, _, _ := net.SplitHostPort(r.RemoteAddr)
		c.mu.Lock()
		c.posts[r.RequestURI]++
		for _, l := range c.links {
			if l.exit == exit && c.onPost != nil {
				c.onPost(l)
				c.onPost = nil
			}
		}
		c.mu.Unlock()
	}
	w.Header().Set("Content-Length", fmt.Sprint(pageSize))
	fmt.Fprintf(w, "%-*s", pageSize, r.RequestURI)
}

// run returns the lines that a command prints.
func (c *crawl) run(command string) (lines []string) {
	const end = "end of output"
	fmt.Fprintf(c.input, "%s </dev/null; echo %s\n", command, end)
	for c.output.Scan() {
		if c.output.Text() == end {
			return lines
		}
		lines = append(lines, c.output.Text())
	}
	c.Fatalf("the run has ended during %s", command)
	return nil
}

// fetch sends n requests concurrently, and returns how many are lost. The path ends in a new number for each. Each must end in time.
func (c *crawl) fetch(n int, path, flags string) (lost int) {
	lines := c.run(fmt.Sprintf(`curl --silent --no-progress-meter --parallel --parallel-immediate --max-time %d %s -o 'page#1' `+
		`-w '%%{exitcode} %%{http_code} %%{size_download}\n' '%s%s[%d-%d]'`, patience, flags, c.site, path, c.asked+1, c.asked+n))
	if len(lines) != n {
		c.Fatalf("curl has printed %q for %d requests", lines, n)
	}
	for _, line := range lines {
		var code, status, size int
		if _, err := fmt.Sscan(line, &code, &status, &size); err != nil || code == timedOut {
			c.Errorf("a request has not ended within %d s: %s", patience, line)
		}
		if code != 0 || status != http.StatusOK {
			lost++
		} else if size != pageSize {
			c.Errorf("curl has taken %d of %d bytes for a page", size, pageSize)
		}
	}
	c.asked += n
	c.lost += lost
	return lost
}

// counts returns those of the fleet, once they have all requests.
func (c *crawl) counts() traffic.Counts {
	var got struct{ Total traffic.Counts }
	poll.For(c, func() string {
		testenv.Check(c, json.Unmarshal([]byte(strings.Join(c.run(`"$PROGRAM" get clients -o json`), "")), &got))
		if got.Total.Requests < int64(c.asked) {
			return fmt.Sprintf("the fleet has counted %d of %d requests", got.Total.Requests, c.asked)
		}
		return ""
	})
	return got.Total
}

// finish ends the run, and checks that the summary has what curl has seen, and that no POST has arrived twice.
func (c *crawl) finish() {
	testenv.Check(c, c.input.Close())
	testenv.Check(c, c.process.Wait())
	row := fmt.Sprintf(`(?m)^%s +%d +0 +%d `, world.Host(0), c.asked-c.lost, c.lost)
	if !regexp.MustCompile(row).MatchString(c.stderr.String()) {
		c.Errorf("the summary does not have %d pages, no refusal and %d failed requests", c.asked-c.lost, c.lost)
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	for url, n := range c.posts {
		if n > 1 {
			c.Errorf("POST %s has arrived %d times", url, n)
		}
	}
}
