package traffic

import (
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/proxyfleet/fleet/internal/testbed/testenv"
	"github.com/proxyfleet/fleet/internal/testbed/world"
)

// threePages is a limit that does not depend on the speed of the machine.
func threePages() world.Limit { return world.Limit{Interval: time.Hour, Burst: 3} }

// TestClients runs unchanged programs. Only the proxies resolve the sites, so a direct request gets no page.
func TestClients(t *testing.T) {
	program := world.Build(t)
	for name, test := range map[string]func(*user){
		"wget":       testWget,
		"java":       testJava,
		"java burst": testJavaBurst,
		"php":        func(u *user) { u.crawlLimited(testenv.Installed(u, "php", "php-cli"), u.testdata("pages.php")) },
		"perl":       func(u *user) { u.crawlLimited(testenv.Installed(u, "perl", "perl"), u.testdata("pages.pl")) },
		"direct":     testDirectHosts,
		"own roots":  testOwnRoots,
		"selenium":   testSelenium,
		"playwright": testPlaywright,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			test(newUser(t, program, 12))
		})
	}
}

// crawlLimited runs a client for more pages than seven addresses get.
func (u *user) crawlLimited(client ...string) {
	u.world.Sites.Limit(world.Host(0), threePages())
	output := u.finish(u.startWhenHealthy(nil, append(client, pages(24, 1)...)...), 0, `\nsite0.test +24 +\d+ +0 `)
	if exits := u.exits(); strings.Count(output, "200 https://") != 24 || len(exits) != len(u.proxies) {
		u.Errorf("the pages came from %v:\n%s", exits, output)
	}
}

// The user's settings stay, except those that would take wget past the gateway.
func testWget(u *user) {
	testenv.Check(u, os.WriteFile(filepath.Join(u.home, ".wgetrc"), []byte("dir_prefix = saved\nuse-proxy = off\nrobots = off"), 0o600))
	u.env = append(u.env, "SYSTEM_WGETRC="+u.world.Write("wgetrc", "HTTPS_proxy=http://127.0.0.1:1\nreject = 23\n"))
	u.world.Sites.Limit(world.Host(0), threePages())
	u.world.Sites.SetHTML(world.Host(0), func(string) string {
		return `<a href="` + strings.Join(append(pages(24, 1), "/last"), `"></a><a href="`) + `"></a>`
	})
	wget := testenv.Installed(u, "wget", "wget")
	u.finish(u.startWhenHealthy(nil, wget, "-rq", pages(1, 1)[0]), 0, `\nsite0.test +2\d +\d+ +0 `)
	saved, _ := filepath.Glob(filepath.Join(u.home, "saved", world.Host(0), "*"))
	if exits := u.exits(); len(saved) != 24 || len(exits) != len(u.proxies) {
		u.Errorf("wget has saved %d pages from %v", len(saved), exits)
	}
	u.finish(u.start("--", wget, "-t1", "ftp://"+world.Host(0)+"/file"), 8, "400")
}

// The trust store of the user is the only source of the site's CA, and the path of the run's store has a blank.
func testJava(u *user) {
	testenv.Installed(u, "javac", "default-jdk-headless")
	store, temp := filepath.Join(u.home, "own roots"), filepath.Join(u.home, "Ann's files")
	testenv.Check(u, os.Mkdir(temp, 0o700))
	ca := u.world.Write("ca.pem", u.world.CA)
	testenv.Check(u, exec.CommandContext(u.Context(), "keytool", "-importcert", "-noprompt", "-file", ca, "-keystore", store, "-storepass", "changeit").Run())
	u.env = append(u.env, "REQUESTS_CA_BUNDLE=", "TMPDIR="+temp,
		`JAVA_TOOL_OPTIONS=-XX:TieredStopAtLevel=1 -Djavax.net.ssl.trustStore="`+store+`" -Djavax.net.ssl.trustStorePassword=changeit -Dhttp.nonProxyHosts=*`)
	u.crawlLimited("java", u.testdata("Pages.java"))
}

// HttpClient fails the requests beyond a connection's limit of streams.
func testJavaBurst(u *user) {
	testenv.Installed(u, "javac", "default-jdk-headless")
	output := u.finish(u.startWhenHealthy(nil, "java", "-XX:TieredStopAtLevel=1", u.testdata("Burst.java"), pages(1, 1)[0]), 0)
	if strings.TrimSpace(output) != "1000" {
		u.Errorf("got %q pages, want 1000", output)
	}
}

// The local site answers with the address of its visitor, which is an exit if the request has used a proxy.
func testDirectHosts(u *user) {
	site := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		host, _, _ := net.SplitHostPort(r.RemoteAddr)
		fmt.Fprintln(w, host)
	}))
	defer site.Close()
	address := site.Listener.Addr().String()
	_, port, _ := net.SplitHostPort(address)
	curl := []string{"--", testenv.Installed(u, "curl", "curl"), "-fsS", "--resolve", "*:" + port + ":127.0.0.1"}

	j := u.start(slices.Concat([]string{"--direct", "db.test,*.store.test"}, curl,
		[]string{site.URL, "localhost:" + port, "db.test:" + port, "store.test:" + port, "eu.store.test:" + port, pages(1, 1)[0]})...)
	got := strings.Fields(u.finish(j, 0, `^.*db\.test, \*\.store\.test\n`))
	if want := append(slices.Repeat([]string{"127.0.0.1"}, 5), u.world.Sites.Hits()[0].Exit); !slices.Equal(got, want) {
		u.Errorf("the requests came from %q, want %q", got, want)
	}
	from := strings.TrimSpace(u.finish(u.start(slices.Concat([]string{"--gateway-allow-destination", address}, curl, []string{site.URL})...), 0))
	if !slices.ContainsFunc(u.proxies, func(p *world.Proxy) bool { return p.Exit == from }) {
		u.Errorf("the request for an allowed destination came from %q", from)
	}
}

// A client with roots of its own gets advice, and both of its remedies bring the pages.
func testOwnRoots(u *user) {
	crawl := func(roots string, flags ...string) *job {
		return u.start(append(flags, "--", "sh", "-c", `for i in 1 2; do curl -fsS --cacert `+roots+` "$0" || failed=1; done; exit $failed`, pages(1, 1)[0])...)
	}
	own := u.world.Write("ca.pem", u.world.CA)
	j := crawl(own)
	if u.finish(j, 1, `\$SSL_CERT_FILE`, `--gateway-inspect\s+off`); strings.Contains(j.stderr.String(), "proxyfleet ca") {
		u.Errorf("the advice is that for a server:\n%s", &j.stderr)
	}
	u.finish(crawl(own, "--gateway-inspect", "off"), 0)
	u.finish(crawl("$SSL_CERT_FILE"), 0, `\nsite0.test +2 +0 +0 `)
}
