// Package scrapy tests the Scrapy middleware of this folder.
package scrapy

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"testing"

	"github.com/proxyfleet/fleet/examples/internal/crawltest"
	"github.com/proxyfleet/fleet/internal/testbed/testenv"
)

// python is Debian's, because its package python3-scrapy is for that one.
const python = "/usr/bin/python3"

// TestCrawl crawls a site while its proxies are banned, killed and added.
func TestCrawl(t *testing.T) {
	needModules(t, "scrapy")
	trial := crawltest.New(t)
	trial.Check(trial.Run(func(ctx context.Context) *exec.Cmd {
		cmd := exec.CommandContext(ctx, python, "crawl.py", "--fleet", trial.Fleet(), trial.Start())
		cmd.Env = append(os.Environ(), "PYTHONDONTWRITEBYTECODE=1")
		return cmd
	}))
}

// needModules skips the test unless Python has the modules.
func needModules(t *testing.T, modules ...string) {
	t.Helper()
	for _, m := range modules {
		find := fmt.Sprintf("import importlib.util; assert importlib.util.find_spec(%q)", m)
		if err := exec.Command(python, "-c", find).Run(); err != nil {
			testenv.Unavailable(t, fmt.Errorf("install the package python3-%s to run this test: %w", m, err))
		}
	}
}
