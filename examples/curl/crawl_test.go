// Package curl tests the script of this folder.
package curl

import (
	"bytes"
	"os"
	"os/exec"
	"strings"
	"testing"

	"github.com/proxyfleet/fleet/examples/internal/crawltest"
	"github.com/proxyfleet/fleet/internal/testbed/testenv"
)

func crawl(t *testing.T, fleet string, args ...string) (stdout, stderr string, err error) {
	for _, program := range []string{"bash", "curl", "jq"} {
		testenv.Installed(t, program, program)
	}
	var out, say bytes.Buffer
	cmd := exec.CommandContext(t.Context(), "./crawl.sh", args...)
	cmd.Env = append(os.Environ(), "FLEET="+fleet, "no_proxy=*")
	cmd.Stdout, cmd.Stderr = &out, &say
	err = cmd.Run()
	return out.String(), say.String(), err
}

// TestCrawl fetches a page, and one that every proxy is banned from.
func TestCrawl(t *testing.T) {
	trial := crawltest.New(t)
	page, said, err := crawl(t, trial.Fleet(), trial.Start(), "shop")
	if err != nil || !strings.Contains(page, "<title>Page 1</title>") || !strings.HasPrefix(said, "200 "+trial.Start()+" default/") {
		t.Errorf("%v: %.100q, and said: %s", err, page, said)
	}
	trial.BanAll()
	page, said, err = crawl(t, trial.Fleet(), trial.Start(), "shop")
	if err == nil || page != "" || strings.Count(said, "403 ") != 4 {
		t.Errorf("%v: %.100q, and said: %s", err, page, said)
	}
	tried := map[string]bool{}
	for line := range strings.Lines(said) {
		tried[line] = true
	}
	if len(tried) != 4 {
		t.Errorf("a proxy that is banned was tried again: %s", said)
	}
}

func TestDeadProxyAndBlockPagesAreRetried(t *testing.T) {
	for path, want := range map[string]string{"/?key=secret": "page", "/moved": "Found"} {
		page, said, err := crawl(t, crawltest.Obstacles(t), "http://shop.test"+path)
		if err != nil || !strings.Contains(page, want) || strings.Contains(said, "planted") {
			t.Errorf("%v: %.100q, and said: %s", err, page, said)
		}
	}
}
