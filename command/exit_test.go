package command

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"strings"
	"testing"

	"github.com/proxyfleet/fleet/internal/network/forward"
	"github.com/proxyfleet/fleet/internal/testbed/poll"
	"github.com/proxyfleet/fleet/lease"
)

const exitDocument = "apiVersion: crawl.example.com/v1alpha1\nkind: FleetConfiguration\nexitURL: "

func TestExitsAreShown(t *testing.T) {
	vendor := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if login, _ := forward.ParseBasic(r.Header.Get("Proxy-Authorization")); r.Host == "exit.test" {
			fmt.Fprintf(w, "192.0.2.%c\n", login[1])
		}
	}))
	defer vendor.Close()
	for document, flag := range map[string]string{"http://exit.test/": "", "http://other.test/": "http://exit.test/"} {
		list, file := filepath.Join(t.TempDir(), "proxies.txt"), filepath.Join(t.TempDir(), "fleet.yaml")
		replaceFile(t, list, fmt.Sprintf("a1:p@%s\nb1:p@%[1]s\nc2:p@%[1]s\n", vendor.Listener.Addr()))
		replaceFile(t, file, exitDocument+document+"\n")
		s := startWithFlags(t, "-f", file, "--state", file+".db", "--proxies", list, "--proxies-probe-url", vendor.URL, "--exit-url", flag)
		var table string
		poll.Until(t, "three Ready proxies and a lease", func() bool {
			g, err := s.service.Fleet().Leases().Acquire(t.Context(), lease.Request{})
			if err == nil && !strings.HasPrefix(g.Leases[0].Exit, "192.0.2.") {
				t.Errorf("a lease has the exit %q", g.Leases[0].Exit)
			}
			if err == nil {
				_ = s.service.Fleet().Leases().Release(t.Context(), g.Leases[0].ID)
			}
			_, table = invoke(t, "get", "proxies", "-o", "wide", "--server", s.apiServer.URL())
			return err == nil && strings.Count(table, "Ready") == 3
		})
		if strings.Count(table, "192.0.2.1") != 2 || strings.Count(table, "192.0.2.2") != 1 {
			t.Errorf("get proxies -o wide:\n%s", table)
		}
		if _, out := invoke(t, "get", "proxies", "-o", "json", "--server", s.apiServer.URL()); !strings.Contains(out, `"exits": 2`) {
			t.Errorf("get proxies -o json:\n%s", out)
		}
		for path, want := range map[string]string{
			"/v1/proxies?exits=true&limit=1": `"exits":2`,
			"/":                              "Exits</dt><dd>2 <small>of 3 ",
			"/?q=192.0.2.2":                  "exit 192.0.2.2",
		} {
			resp, err := http.Get(s.apiServer.URL() + path)
			if err != nil {
				t.Fatal(err)
			}
			if body, _ := io.ReadAll(resp.Body); !strings.Contains(string(body), want) {
				t.Errorf("%s has no %s:\n%s", path, want, body)
			}
			_ = resp.Body.Close()
		}
	}
}

func TestWrongExitURLIsNamed(t *testing.T) {
	const wrong = "http://user:hunter2@exit.test/"
	file := filepath.Join(t.TempDir(), "fleet.yaml")
	replaceFile(t, file, exitDocument+wrong+"\n")
	for want, args := range map[string][]string{
		"exitURL":    {"validate", "-f", file},
		"--exit-url": {"run", "-f", file, "--state", file + ".db", "--exit-url", wrong},
	} {
		if code, out := invoke(t, args...); code == 0 || !strings.Contains(out, want) || strings.Contains(out, "hunter2") {
			t.Errorf("%v: exit code %d, %s", args, code, out)
		}
	}
}
