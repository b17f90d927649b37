package traffic

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/proxyfleet/fleet/internal/testbed/realproxy"
	"github.com/proxyfleet/fleet/internal/testbed/testenv"
	"github.com/proxyfleet/fleet/internal/testbed/world"
)

// curl fetches 40 pages from nginx, which sees the host as 127.0.0.1, and each proxy at another address.
func TestDirectFirst(t *testing.T) {
	t.Parallel()
	const pages, workers = 40, 4
	program, w, curl := world.Build(t), world.New(t), testenv.Installed(t, "curl", "curl")
	exits := realproxy.Exits(t, "localhost", "127.0.0.1", w.Address(1), w.Address(2), w.Address(3))
	list := w.Write("proxies.csv", "country,url\nde,\""+strings.Join(exits, "\"\nde,\"")+"\"\n")
	probeURL := fmt.Sprintf("https://localhost:%d/", realproxy.Nginx(t, w.Certificate(), "return 204;"))
	trust := "SSL_CERT_FILE=" + w.Write("ca.pem", w.CA)
	refusing := func(status int) string { return fmt.Sprintf("if ($remote_addr = 127.0.0.1) { return %d; }", status) }
	on := []string{"--direct-first"}
	for name, test := range map[string]struct {
		directives  string
		flags       []string
		least, most int // requests from the host's address
	}{
		"without the flag": {},
		"open site":        {"", on, pages, pages},
		"byte limit":       {"", append(on, "--byte-limit", "200kB/day"), pages, pages},
		"selector":         {"", append(on, "--gateway-user", "country=de"), 0, 0},
		"403":              {refusing(403), on, 1, workers},
		"429":              {refusing(429), on, 1, workers},
		"503":              {refusing(503), on, 1, workers},
		"444":              {refusing(444), on, 1, 3 * workers}, // a closed connection may be a stale one, and is dialed again
		"session":          {refusing(429), append(on, "--gateway-user", "session=me"), 1, workers},
		"limit":            {"limit_req zone=host burst=5 nodelay;", on, 6, 7 + workers},
	} {
		t.Run(name, func(t *testing.T) {
			home := t.TempDir()
			log := filepath.Join(home, "access.log")
			testenv.Check(t, os.WriteFile(filepath.Join(home, "page"), make([]byte, 10_000), 0o600))
			port := realproxy.Nginx(t, w.Certificate(), fmt.Sprintf("root %s; access_log %s brief; %s", home, log, test.directives),
				`map $remote_addr $own { 127.0.0.1 host; default ""; } limit_req_zone $own zone=host:1m rate=1r/m;`, "log_format brief '$remote_addr';")
			u := user{TB: t, program: program, list: list, probeURL: probeURL, home: home}
			u.env = []string{"PATH=" + os.Getenv("PATH"), "HOME=" + home, "TMPDIR=" + home, trust}
			flags := slices.Concat(test.flags, []string{"--gateway-allow-destination", "127.0.0.1"})
			j := u.startWhenReady(3, flags, curl, "-Z", "--no-progress-meter", "--parallel-max", fmt.Sprint(workers), "-o", os.DevNull, "-w", `%{http_code}\n`,
				fmt.Sprintf("https://localhost:%d/page?[1-%d]", port, pages))
			if n := strings.Count(u.finish(j, 0), "200\n"); n != pages {
				t.Errorf("%d of %d pages have arrived:\n%s", n, pages, &j.stderr)
			}
			logged, err := os.ReadFile(log)
			testenv.Check(t, err)
			direct, all := strings.Count(string(logged), "127.0.0.1\n"), strings.Count(string(logged), "\n")
			if direct < test.least || direct > test.most || (direct == pages && all > pages) {
				t.Errorf("%d of %d requests came from the host, want %d to %d:\n%s", direct, all, test.least, test.most, &j.stderr)
			}
			if said := j.stderr.String(); direct == pages && !strings.Contains(said, fmt.Sprintf("%d of %d", pages, pages)) {
				t.Errorf("the summary does not count the direct requests:\n%s", said)
			}
		})
	}
}
