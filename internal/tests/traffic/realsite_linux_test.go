package traffic

import (
	"bytes"
	"fmt"
	"io/fs"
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

// manual is a real tree of files: the manual of Python, as Debian packages it.
const manual = "/usr/share/doc/python3/html"

// manualFiles returns the paths of some 200 files, folder by folder. Links among them lead from index.html to each.
func manualFiles(t *testing.T) (files []string) {
	if _, err := os.Stat(manual); err != nil {
		testenv.Unavailable(t, fmt.Errorf("install the package python3-doc to run this test: %w", err))
	}
	for pattern := range strings.FieldsSeq(`index.html _images/logging_flow.png _static/py.svg _static/pygments.css c-api/*.html
		extending/*.html faq/*.html howto/*.html library/index.html library/[ab]*.html library/co*.html reference/*.html tutorial/*.html`) {
		found, err := fs.Glob(os.DirFS(manual), pattern)
		testenv.Check(t, err)
		files = append(files, found...)
	}
	return files
}

// mirrorCommands returns, by client, a command that saves the files below a URL in its working directory, without retries.
func mirrorCommands(u *user, files []string) map[string]func(url string) []string {
	python := func(client string) func(string) []string {
		command := []string{testenv.Python(u, client), u.testdata("mirror.py"), client}
		return func(url string) []string { return slices.Concat(command, []string{url}, files) }
	}
	curl, wget := testenv.Installed(u, "curl", "curl"), testenv.Installed(u, "wget", "wget")
	return map[string]func(string) []string{
		"aiohttp": python("aiohttp"),
		"scrapy":  python("scrapy"),
		"curl": func(url string) []string {
			command := []string{curl, "-Z", "--no-progress-meter", "--fail", "--create-dirs"}
			for _, file := range files {
				command = append(command, "-o", file, url+file)
			}
			return command
		},
		"wget": func(url string) []string {
			return []string{wget, "-r", "-q", "-nH", "--tries=1", "--accept-regex", "^" + url + "(" + strings.Join(files, "|") + ")$", url + "index.html"}
		},
	}
}

// Real clients copy a real site through real proxies. Each crawl has an nginx of its own, which limits every address.
func TestRealSite(t *testing.T) {
	t.Parallel()
	program, w, files := world.Build(t), world.New(t), manualFiles(t)
	var exits []string
	for i := range 12 {
		exits = append(exits, w.Address(i+1))
	}
	site := func(directives string, global ...string) string {
		return fmt.Sprintf("https://%s:%d/", world.Host(0), realproxy.NginxAt(t, w.SiteAddress(), w.Certificate(), directives, global...))
	}
	shared := user{
		TB: t, program: program, probeURL: site("return 204;"), patience: 8 * time.Minute,
		list: w.Write("proxies.txt", strings.Join(realproxy.Exits(t, world.Host(0), w.SiteAddress(), exits...), "\n")),
	}
	trust := "SSL_CERT_FILE=" + w.Write("ca.pem", w.CA)

	// All crawls start before the first is checked, because they mostly wait, and go test runs only a few subtests in parallel.
	crawls := map[string]mirror{}
	for name, limit := range map[string]struct{ rate, directives string }{
		"strict": {"12r/m", "limit_req zone=address burst=3 nodelay; limit_req_status 429;"},
		"mild":   {"1r/s", "limit_req zone=address burst=5 nodelay;"}, // it refuses with 503
	} {
		for client, command := range mirrorCommands(&shared, files) {
			m := mirror{user: shared, files: files, exits: exits, log: filepath.Join(t.TempDir(), "access.log")}
			url := site(fmt.Sprintf("root %s; access_log %s brief; %s", manual, m.log, limit.directives),
				"limit_req_zone $binary_remote_addr zone=address:1m rate="+limit.rate+";",
				"log_format brief '$remote_addr $server_protocol $status $request_uri';")
			m.http2 = client == "curl"
			m.home = t.TempDir()
			m.env = []string{"PATH=" + os.Getenv("PATH"), "HOME=" + m.home, "TMPDIR=" + m.home, trust}
			m.job = m.startWhenReady(len(exits), nil, command(url)...)
			crawls[name+" "+client] = m
		}
	}
	for name, m := range crawls {
		t.Run(name, m.check)
	}
}

// mirror is a crawl that copies files of the manual.
type mirror struct {
	user
	job          *job
	files, exits []string
	log          string // the path of nginx's
	http2        bool   // the client speaks it
}

func (m mirror) check(t *testing.T) {
	_ = m.job.Wait() // a client fails if it has lost one file
	said := m.job.stderr.String()
	t.Logf("the end of standard error:\n%s", said[max(0, len(said)-2000):])
	if !m.job.ProcessState.Exited() {
		t.Fatalf("the run has ended with %v", m.job.ProcessState)
	}
	arrived, logged := m.arrived(t), m.logged(t)
	t.Logf("%d of %d files have arrived; nginx has logged %+v", arrived, len(m.files), logged)
	if 100*arrived < 97*len(m.files) {
		t.Errorf("only %d of %d files have arrived", arrived, len(m.files))
	}
	if (logged.http2 > 0) != m.http2 {
		t.Errorf("%d requests have used HTTP/2, and the site must see the client's version", logged.http2)
	}

	row := regexp.MustCompile(`(?m)^` + world.Host(0) + ` +(\d+ +\d+ +\d+) `).FindStringSubmatch(said)
	if row == nil {
		t.Fatal("the summary has no row for the site")
	}
	var pages, refusals, failed int
	_, err := fmt.Sscan(row[1], &pages, &refusals, &failed)
	testenv.Check(t, err)
	pages += m.assets()
	if pages != arrived || pages != logged.files {
		t.Errorf("the summary has %d pages, but %d have arrived, and nginx has served %d", pages, arrived, logged.files)
	}
	if lost := len(m.files) - arrived; failed > lost || (failed == 0 && lost > 0) { // wget does not find what only a lost page links to
		t.Errorf("the summary has %d failed requests, but %d files are lost", failed, lost)
	}
	// On a busy machine some requests are hedged, and the gateway does not wait for the second answer.
	if unread := len(m.files) / 50; refusals > logged.refusals+logged.canaries || refusals < logged.refusals-unread {
		t.Errorf("the summary has %d refusals, but nginx has logged %d, and %d canary requests", refusals, logged.refusals, logged.canaries)
	}
}

// assets returns the last cell of the site's row, if the summary has that column.
func (m mirror) assets() (n int) {
	if cell := regexp.MustCompile(`ASSETS\n` + world.Host(0) + ` .* (\d+)\n`).FindStringSubmatch(m.job.stderr.String()); cell != nil {
		n, _ = strconv.Atoi(cell[1]) // it has only digits
	}
	return n
}

// arrived counts the files that the client has saved, and checks their content.
func (m mirror) arrived(t *testing.T) (n int) {
	for _, file := range m.files {
		got, err := os.ReadFile(filepath.Join(m.home, file))
		if err != nil {
			continue
		}
		want, err := os.ReadFile(filepath.Join(manual, file))
		testenv.Check(t, err)
		if !bytes.Equal(got, want) {
			t.Errorf("%s differs from the file of the site", file)
		}
		n++
	}
	return n
}

// siteLog sums up an access log. files counts each file once, and refusals leaves out the canary requests.
type siteLog struct{ files, refusals, canaries, http2 int }

// logged reads the log of nginx, and checks that each proxy and no other address has sent requests.
func (m mirror) logged(t *testing.T) (sum siteLog) {
	text, err := os.ReadFile(m.log)
	testenv.Check(t, err)
	served, senders := map[string]bool{}, map[string]bool{}
	for line := range strings.Lines(string(text)) {
		var address, protocol, path string
		var status int
		_, err := fmt.Sscan(line, &address, &protocol, &status, &path)
		testenv.Check(t, err)
		senders[address] = true
		if !slices.Contains(m.exits, address) {
			t.Errorf("a request has come without a proxy: %s", line)
		}
		if protocol == "HTTP/2.0" {
			sum.http2++
		}
		switch {
		case strings.HasSuffix(path, "/"):
			sum.canaries++
		case status == 200:
			served[path] = true
		case status == 429, status == 503:
			sum.refusals++
		}
	}
	if len(senders) != len(m.exits) || slices.ContainsFunc(m.exits, func(exit string) bool { return !senders[exit] }) {
		t.Errorf("requests have come from %v, want %v", senders, m.exits)
	}
	sum.files = len(served)
	return sum
}
