package traffic

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/proxyfleet/fleet/internal/testbed/realproxy"
	"github.com/proxyfleet/fleet/internal/testbed/testenv"
	"github.com/proxyfleet/fleet/internal/testbed/world"
)

// countLoaded puts the number of loaded styles and images into the title, which the example prints.
const countLoaded = `<script>onload = () => document.title = [...document.styleSheets].filter((s) => s.cssRules.length).length + " styles " +
	[...document.images].filter((i) => i.naturalWidth).length + " images"</script>`

// The Playwright example shares assets between its contexts.
func TestBrowserSharesAssets(t *testing.T) {
	program, dir := world.Build(t), npmInstall(t, "../../../examples/playwright")
	t.Run("manual", func(t *testing.T) { testAssetsOfManual(newUser(t, program, 3), dir) })
	t.Run("rules", func(t *testing.T) { testRulesOfAssets(newUser(t, program, 3), dir) })
	t.Run("cookies", func(t *testing.T) { testAssetsWithCookies(newUser(t, program, 3), dir) })
}

// exampleWith returns a copy of the example in which some texts are replaced, as by [strings.NewReplacer].
func exampleWith(t testing.TB, dir string, changes ...string) string {
	text, err := os.ReadFile(filepath.Join(dir, "crawl.mjs"))
	testenv.Check(t, err)
	path := filepath.Join(dir, "changed.mjs")
	testenv.Check(t, os.WriteFile(path, []byte(strings.NewReplacer(changes...).Replace(string(text))), 0o600))
	return path
}

// browse runs a script on pages of a new nginx. It returns the sorted titles, the bytes at the proxies, and the paths that nginx
// has logged.
func (u *user) browse(script, directives string, paths ...string) (titles []string, bytes int64, logged string) {
	log := filepath.Join(u.TempDir(), "access.log")
	site := fmt.Sprint("127.0.0.1:", realproxy.Nginx(u, u.world.Certificate(), "access_log "+log+" brief;"+directives,
		"include /etc/nginx/mime.types; log_format brief '$uri';"))
	command := []string{"node", script}
	for _, path := range paths {
		command = append(command, "https://"+site+path)
	}
	u.env = append(u.env, "CHROMIUM="+u.chromium())
	j := u.startWhenHealthy([]string{"--gateway-ask-login", "--gateway-allow-destination", site}, command...)
	for _, match := range regexp.MustCompile(`(?m)^200 https://[^/]+(.*)`).FindAllStringSubmatch(u.finish(j, 0), -1) {
		titles = append(titles, match[1])
	}
	slices.Sort(titles)
	cell := regexp.MustCompile(`(?m)^127\.0\.0\.1 .* ([\d.]+) ([kM])B`).FindStringSubmatch(j.stderr.String())
	if len(titles) != len(paths) || cell == nil {
		u.Fatalf("got the pages %q:\n%s", titles, &j.stderr)
	}
	var size float64
	_, err := fmt.Sscan(cell[1], &size)
	testenv.Check(u, err)
	text, err := os.ReadFile(log)
	testenv.Check(u, err)
	return titles, int64(size * map[string]float64{"k": 1e3, "M": 1e6}[cell[2]]), string(text)
}

func testAssetsOfManual(u *user, dir string) {
	if _, err := os.Stat(manual); err != nil {
		testenv.Unavailable(u, fmt.Errorf("install the package python3-doc to run this test: %w", err))
	}
	site := fmt.Sprintf(`root %s; gzip on; gzip_types text/css application/javascript image/svg+xml;
		sub_filter </head> '%s</head>';`, manual, countLoaded)
	var paths []string
	for name := range strings.FieldsSeq("appetite interpreter introduction controlflow datastructures modules") {
		paths = append(paths, "/tutorial/"+name+".html")
	}
	want, before, all := u.browse(exampleWith(u, dir, "await assets.share(context);", ""), site, paths...)
	got, after, few := u.browse(filepath.Join(dir, "crawl.mjs"), site, paths...)
	u.Logf("%d bytes and %d requests, against %d and %d without sharing: %q", after, strings.Count(few, "\n"), before, strings.Count(all, "\n"), got)
	if 3*after > before {
		u.Error("the example has taken more than a third of the bytes")
	}
	if !slices.Equal(got, want) || !regexp.MustCompile(` [1-9]\d* styles [1-9]\d* images`).MatchString(want[0]) {
		u.Errorf("the pages have loaded %q, and without sharing %q", got, want)
	}
}

// One worker loads three pages with the same scripts, then one that fills the small cache, and then the scripts again.
func testRulesOfAssets(u *user, dir string) {
	const fresh, modified = "add_header Cache-Control max-age=600;", "add_header Last-Modified 'Mon, 01 Jan 2001 00:00:00 GMT';"
	scripts := map[string]struct {
		directives string
		downloads  int
	}{
		"fresh":     {fresh + "add_header Vary Accept-Encoding;", 1},
		"agent":     {fresh + "add_header Vary User-Agent;", 1},
		"latin":     {fresh + "default_type 'text/javascript; charset=iso-8859-1'; return 200 'document.title += \"\xe9\"';", 1},
		"modified":  {modified, 1},
		"expires":   {"add_header Expires 'Fri, 01 Jan 2100 00:00:00 GMT';", 1},
		"expired":   {modified + "add_header Expires 0;", 3},
		"stale":     {modified + "add_header Cache-Control max-age=0;", 3},
		"pragma":    {modified + "add_header Pragma no-cache;", 3},
		"referer":   {fresh + "add_header Vary Referer;", 3},
		"any":       {fresh + "add_header Vary *;", 3},
		"by-cookie": {fresh + "add_header Vary Cookie;", 3},
		"cookie":    {fresh + "add_header Set-Cookie a=b;", 3},
		"old":       {fresh + "add_header Age 600;", 3},
		"private":   {"add_header Cache-Control 'private, max-age=600';", 3},
		"no-store":  {fresh + "add_header Cache-Control no-store;", 3},
		"silent":    {"", 3},
		"203":       {"add_header Cache-Control max-age=600 always; return 203 ';';", 3},
		"large":     {fresh + "return 200 '" + strings.Repeat(";", 2500) + "';", 3},
	}
	var site, page strings.Builder
	for name, s := range scripts {
		fmt.Fprintf(&site, "location = /%s { %s return 200 ';'; }\n", name, s.directives)
		fmt.Fprintf(&page, `<script src="/%s"></script>`, name)
	}
	var fill strings.Builder
	for i := range 8 {
		fmt.Fprintf(&fill, `<script src="/fill/%d"></script>`, i)
	}
	const head = `default_type text/html; return 200 '<meta charset="utf-8"><title></title><link rel="icon" href="data:,">`
	fmt.Fprintf(&site, "default_type text/javascript; location /p/ { %s%s'; } location /q { %[1]s%[3]s'; } location /fill/ { %s return 200 '%s'; }",
		head, &page, &fill, fresh, strings.Repeat(";", 1200))
	example := exampleWith(u, dir, "workers = 2", "workers = 1", "64 * 1024 * 1024", "8000")
	titles, _, logged := u.browse(example, site.String(), "/p/1", "/p/2", "/p/3", "/q", "/p/4")
	before, after, _ := strings.Cut(logged, "/q\n")
	for name, s := range scripts {
		if got := strings.Count(before, "/"+name+"\n"); got != s.downloads {
			u.Errorf("%s was downloaded %d times, want %d", name, got, s.downloads)
		}
	}
	if !strings.Contains(after, "/fresh\n") {
		u.Error("a full cache has kept its oldest script")
	}
	if strings.Count(strings.Join(titles, "\n")+"\n", " é\n") != 4 {
		u.Errorf("a script in Latin-1 has set the titles %q", titles)
	}
}

// Each page has a context of its own, and gives it a cookie. One script names that cookie, and the other is the same for all.
func testAssetsWithCookies(u *user, dir string) {
	const site = `default_type text/javascript; add_header Cache-Control max-age=600;
		location = /mine { return 200 'document.title = "$cookie_id"'; } location = /same { return 200 ';'; }
		location /p/ { default_type text/html; add_header Set-Cookie 'id=$arg_id; Path=/';
			return 200 '<title></title><link rel="icon" href="data:,"><script src="/mine"></script><script src="/same"></script>'; }`
	example := exampleWith(u, dir, "workers = 2", "workers = 1", "(await report.json()).paced", "true")
	titles, _, logged := u.browse(example, site, "/p/1?id=a", "/p/2?id=a", "/p/3?id=b", "/p/4?id=c", "/p/5?id=d")
	if want := []string{"/p/1?id=a a", "/p/2?id=a a", "/p/3?id=b b", "/p/4?id=c c", "/p/5?id=d d"}; !slices.Equal(titles, want) {
		u.Errorf("the visitors have got %q, want %q", titles, want)
	}
	if got := strings.Count(logged, "/same\n"); got != 2 {
		u.Errorf("the common script was downloaded %d times, want 2", got)
	}
}
