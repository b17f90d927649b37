// Package python tests the script of this folder.
package python

import (
	"os"
	"os/exec"
	"strings"
	"testing"

	"github.com/proxyfleet/fleet/examples/internal/crawltest"
	"github.com/proxyfleet/fleet/internal/testbed/testenv"
)

func TestFetch(t *testing.T) {
	cmd := exec.CommandContext(t.Context(), testenv.Python(t, "requests"), "fetch.py",
		"http://shop.test/moved?key=secret", "http://shop.test/?key=secret", "http://shop.test/private")
	cmd.Env = append(os.Environ(), "FLEET="+crawltest.Obstacles(t), "no_proxy=*")
	var stderr strings.Builder
	cmd.Stderr = &stderr
	printed, err := cmd.Output()
	if want := "302 http://shop.test/moved?key=secret\n200 http://shop.test/?key=secret\n"; string(printed) != want {
		t.Errorf("got %q, want %q", printed, want)
	}
	if said := stderr.String(); err == nil || !strings.HasPrefix(said, "http://shop.test/private: ") || strings.Contains(said, "planted") {
		t.Errorf("got %v and %q, want a failure of the private page", err, said)
	}
}
