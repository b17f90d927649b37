//go:build unix

package command

import (
	"context"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"strings"
	"testing"

	"github.com/proxyfleet/fleet/internal/testbed/double"
	"github.com/proxyfleet/fleet/internal/testbed/poll"
	"github.com/proxyfleet/fleet/internal/testbed/testenv"
)

// A program that imports the package gets the output in its writers, and ends the command by the context.
func TestImporterRunsACommand(t *testing.T) {
	testenv.Long(t)
	t.Setenv("HOME", t.TempDir())
	t.Setenv("XDG_CACHE_HOME", t.TempDir())
	vendor := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
	defer vendor.Close()
	list := filepath.Join(t.TempDir(), "proxies.txt")
	replaceFile(t, list, vendor.URL+"\n")

	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	var stdout, stderr double.Log
	code := make(chan int)
	go func() {
		code <- Program{}.Run(ctx, []string{"run", "--proxies", list, "--proxies-probe-url", "http://probe.test/", "--",
			"sh", "-c", `trap 'exit 9' TERM; echo "$https_proxy"; while sleep 0.1; do :; done`}, &stdout, &stderr)
	}()
	poll.Until(t, "the command prints its proxy", func() bool { return strings.HasPrefix(stdout.String(), "http://") })
	if cancel(); <-code != 9 {
		t.Errorf("the command has not got SIGTERM:\n%s", &stderr)
	}
}
