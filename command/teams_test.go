package command

import (
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/proxyfleet/fleet/discovery/client"
	"github.com/proxyfleet/fleet/internal/testbed/testenv"
	"github.com/proxyfleet/fleet/lease"
	"github.com/proxyfleet/fleet/secret"
)

func TestOperatorFindsTheClientOfALeaseAndACooldown(t *testing.T) {
	file := func(text string) string {
		path := filepath.Join(t.TempDir(), "file")
		replaceFile(t, path, text)
		return path
	}
	server := "http://" + startCommand(t, append(listFlags(t, startVendor(t, func() {})), "--gateway-listen", "127.0.0.1:0",
		"--clients-file", file("red lease r\nviewer read v\n"), "--lease-token-file", file("g\n"))...).address("serving")
	for token, named := range map[string]string{"r": "forged", "g": "blue"} { // a gateway passes on the name of its own client
		c, err := client.New(client.Config{BaseURL: server, Token: secret.New(token)})
		testenv.Check(t, err)
		g, err := c.Acquire(t.Context(), lease.Request{Target: token + ".test", Client: named, Wait: time.Minute})
		testenv.Check(t, err)
		testenv.Check(t, c.Report(t.Context(), g.Leases[0].ID, lease.Report{Outcome: lease.Banned}))
	}
	ask := func(token string, args ...string) (int, string) {
		return invoke(t, append(args, "--server", server, "--token-file", file(token))...)
	}
	_, names := ask("v", "get", "proxies", "-o", "name")
	for _, args := range [][]string{{"get", "leases"}, {"get", "cooldowns"}, {"explain", strings.TrimSpace(names)}} {
		if _, out := ask("v", args...); !strings.Contains(out, " red") || !strings.Contains(out, " blue") || strings.Contains(out, "forged") {
			t.Errorf("%v does not name red and blue:\n%s", args, out)
		}
		for _, token := range []string{"r", "g"} {
			if _, out := ask(token, args...); strings.Contains(out, " red") || strings.Contains(out, " blue") {
				t.Errorf("%v names a client to the role lease:\n%s", args, out)
			}
		}
	}
}
