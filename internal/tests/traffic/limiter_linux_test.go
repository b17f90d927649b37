package traffic

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/proxyfleet/fleet/internal/testbed/poll"
	"github.com/proxyfleet/fleet/internal/testbed/testenv"
	"github.com/proxyfleet/fleet/internal/testbed/world"
)

// npmInstall returns a copy of a folder, with the packages of its lock file.
func npmInstall(t testing.TB, folder string) (dir string) {
	npm, dir := testenv.Installed(t, "npm", "npm"), t.TempDir()
	entries, err := os.ReadDir(folder)
	testenv.Check(t, err)
	for _, e := range entries {
		if e.Type().IsRegular() { // not the packages that a developer has installed there
			text, err := os.ReadFile(filepath.Join(folder, e.Name()))
			testenv.Check(t, errors.Join(err, os.WriteFile(filepath.Join(dir, e.Name()), text, 0o600)))
		}
	}
	ctx, cancel := context.WithTimeout(t.Context(), 3*poll.Patience)
	defer cancel()
	install := exec.CommandContext(ctx, npm, "ci", "--prefer-offline", "--ignore-scripts", "--no-audit", "--no-fund")
	install.Dir = dir
	if output, err := install.CombinedOutput(); err != nil {
		testenv.Unavailable(t, fmt.Errorf("npm cannot install the packages of %s: %w\n%s", folder, err, output))
	}
	return dir
}

// startExpress starts a site behind express-rate-limit, which allows each address some requests in a window. It returns its URL.
func startExpress(t *testing.T, quota int, window time.Duration) string {
	node, dir := testenv.Installed(t, "node", "nodejs"), npmInstall(t, "testdata/express")
	site := exec.CommandContext(t.Context(), node, "site.js", fmt.Sprint(quota), fmt.Sprint(window.Milliseconds()))
	site.Dir, site.Stderr, site.SysProcAttr = dir, t.Output(), &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	stdout, err := site.StdoutPipe()
	testenv.Check(t, err)
	testenv.Check(t, site.Start())
	t.Cleanup(func() { site.Wait() })
	var port int
	_, err = fmt.Fscan(stdout, &port)
	testenv.Check(t, err)
	return fmt.Sprint("http://127.0.0.1:", port)
}

// The fleet understands the headers of a real limiter, and each address spends its quota in three windows.
// The refusals depend on the machine, so TestAnnouncedQuotaIsKept of package yield has their bound.
func TestAnnouncedQuotaIsRead(t *testing.T) {
	const (
		proxies, quota, window = 10, 10, 4 * time.Second
		pages                  = proxies*quota*3 + proxies
	)
	site := startExpress(t, quota, window)
	w := world.New(t)
	var list strings.Builder
	for range proxies {
		fmt.Fprintln(&list, w.StartProxy(world.ProxyConfig{}).URL)
	}
	f := w.StartFleet(world.Build(t), "--proxies", w.Write("proxies.txt", list.String()), "--proxies-probe-url", world.ProbeURL,
		"--gateway-allow-destination", strings.TrimPrefix(site, "http://"))
	f.AwaitReady(proxies)

	client := w.Client("http://" + f.Gateway)
	var crawlers sync.WaitGroup
	for first := range proxies {
		crawlers.Go(func() {
			for page := first; page < pages; page += proxies {
				if text, err := world.Get(t.Context(), client, fmt.Sprint(site, "/", page)); text != fmt.Sprint("page /", page) {
					t.Errorf("page %d: %q, %v", page, text, err)
					return
				}
			}
		})
	}
	crawlers.Wait()

	text, err := world.Get(t.Context(), &http.Client{Transport: &http.Transport{}, Timeout: poll.Patience}, site+"/refusals")
	testenv.Check(t, err)
	t.Log("refusals:", text)
	if got := f.Ask("explain", "target/127.0.0.1"); !strings.Contains(got, fmt.Sprintf(" of %d left", quota)) {
		t.Errorf("the explanation lacks the quota:\n%s", got)
	}
}
