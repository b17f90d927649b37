// Package scrapy tests the Scrapy middleware of this folder.
package scrapy

import (
	"context"
	"os"
	"os/exec"
	"testing"

	"github.com/proxyfleet/fleet/examples/internal/crawltest"
	"github.com/proxyfleet/fleet/internal/testbed/testenv"
)

// TestCrawl crawls a site while its proxies are banned, killed and added.
func TestCrawl(t *testing.T) {
	python := testenv.Python(t, "scrapy")
	trial := crawltest.New(t)
	trial.Check(trial.Run(func(ctx context.Context) *exec.Cmd {
		cmd := exec.CommandContext(ctx, python, "crawl.py", "--fleet", trial.Fleet(), trial.Start())
		cmd.Env = append(os.Environ(), "PYTHONDONTWRITEBYTECODE=1")
		return cmd
	}))
}
