package traffic

import (
	"fmt"
	"net/http"
	"os/exec"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/proxyfleet/fleet/internal/testbed/testenv"
	"github.com/proxyfleet/fleet/internal/testbed/world"
)

// One of ten sites bans all six ordinary proxies. Four workers open a connection for each page.
func TestFallbackCarriesOnlyTheSiteThatBans(t *testing.T) {
	program := world.Build(t)
	for name, crawl := range map[string]struct {
		ban       world.Manner
		inspected bool
		user      string
		after     int64 // the page at which the ban begins
		mayLose   int64
	}{
		"403, inspected":             {ban: world.Forbid, inspected: true},
		"challenge, inspected":       {ban: world.Challenge, inspected: true},
		"dropping, inspected":        {ban: world.Drop, inspected: true},
		"403, inspected, in session": {ban: world.Forbid, inspected: true, user: "session=me:@", mayLose: 12},
		"dropping later, inspected":  {ban: world.Drop, inspected: true, after: 100, mayLose: 4},
		"unreachable, in tunnels":    {ban: world.Bar},
		"dropping, in tunnels":       {ban: world.Drop, mayLose: 16}, // a dead tunnel cannot be repeated
	} {
		t.Run(name, func(t *testing.T) {
			w := world.New(t)
			var cheap strings.Builder
			var exits []string
			for range 6 {
				p := w.StartProxy(world.ProxyConfig{})
				exits = append(exits, p.Exit)
				fmt.Fprintln(&cheap, p.URL)
			}
			dear := w.StartProxy(world.ProxyConfig{})
			flags := []string{"--proxies", w.Write("cheap.txt", cheap.String()), "--fallback-proxies", w.Write("dear.txt", dear.URL), "--proxies-probe-url", world.ProbeURL}
			if crawl.inspected {
				flags = append(flags, "--gateway-inspect", "*", "--gateway-site-ca-file", w.Write("roots.pem", w.CA))
			}
			f := w.StartFleet(program, flags...)
			if f.AwaitReady(7); crawl.inspected {
				ca, err := exec.CommandContext(t.Context(), string(program), "ca", "--server", "http://"+f.API).Output()
				testenv.Check(t, err)
				w.Roots.AppendCertsFromPEM(ca)
			}
			client := w.Client("http://" + crawl.user + f.Gateway)
			client.Transport.(*http.Transport).DisableKeepAlives = true

			bulk := strings.Repeat("x", 2000) // the pages of the world are smaller than a probe
			ban := sync.OnceFunc(func() {
				for _, exit := range exits {
					w.Sites.BanBy(world.Host(0), exit, crawl.ban)
				}
			})
			var next, lost atomic.Int64
			var workers sync.WaitGroup
			for range 4 {
				workers.Go(func() {
					for n := next.Add(1); n <= 300; n = next.Add(1) {
						if n > crawl.after {
							ban()
						}
						if _, err := world.Get(t.Context(), client, fmt.Sprintf("https://%s/%d?%s", world.Host(int(n%10)), n, bulk)); err != nil {
							lost.Add(1)
						}
					}
				})
			}
			workers.Wait()
			usage := dear.Usage()
			share := 100 * float64(dear.Tunneled(world.Host(0))) / float64(usage.Up+usage.Down)
			t.Logf("%.1f %% of the %d bytes of the fallback proxy are for the site that bans; %d pages are lost", share, usage.Up+usage.Down, lost.Load())
			if share < 95 || lost.Load() > crawl.mayLose {
				t.Errorf("want at least 95 %%, and at most %d lost pages", crawl.mayLose)
			}
		})
	}
}
