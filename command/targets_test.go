package command

import (
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/spf13/cobra"

	"github.com/proxyfleet/fleet/command/internal/remote"
	"github.com/proxyfleet/fleet/discovery/client"
	"github.com/proxyfleet/fleet/internal/testbed/double"
	"github.com/proxyfleet/fleet/lease"
)

const configurationHeader = "apiVersion: crawl.example.com/v1alpha1\nkind: FleetConfiguration\n"

// ruled is a running fleet with one External proxy, whose user name has a placeholder.
type ruled struct {
	*testing.T
	*client.Client
	server    *standalone
	url, file string
	port      int
	logins    sync.Map    // that the proxy has seen
	broken    atomic.Bool // the proxy answers 502
	log       double.Log
}

func startRuled(t *testing.T, targets string, rotating bool) *ruled {
	t.Helper()
	o := newOptions(t)
	f := &ruled{T: t, file: o.files[0]}
	vendor := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if f.broken.Load() {
			w.WriteHeader(http.StatusBadGateway)
		}
		r.Header.Set("Authorization", r.Header.Get("Proxy-Authorization"))
		user, _, _ := r.BasicAuth()
		f.logins.Store(user, true)
	}))
	t.Cleanup(vendor.Close)
	f.port = vendor.Listener.Addr().(*net.TCPAddr).Port
	f.declare(targets, rotating)
	var err error
	f.server, err = openStandalone(t.Context(), o, slog.New(slog.NewTextHandler(&f.log, nil)))
	f.check(err)
	var running sync.WaitGroup
	running.Go(func() { _ = f.server.run(t.Context()) })
	t.Cleanup(running.Wait)
	awaitReadiness(t, f.server)
	f.url = f.server.apiServer.URL()
	f.Client, err = client.New(client.Config{BaseURL: f.url})
	f.check(err)
	return f
}

func (f *ruled) check(err error) {
	f.Helper()
	if err != nil {
		f.Fatal(err)
	}
}

func (f *ruled) declare(targets string, rotating bool) {
	replaceFile(f.T, f.file, fmt.Sprintf(configurationHeader+`targets: %s
healthCheck: {url: "http://probe.test/", expectedStatus: [200], interval: 5s, timeout: 4s, successThreshold: 1}
---
apiVersion: v1
kind: Secret
metadata: {name: login, labels: {crawl.example.com/credentials: "true"}}
stringData: {username: "me-{session}", password: sesame}
---
apiVersion: crawl.example.com/v1alpha1
kind: Proxy
metadata: {name: one}
spec: {mode: External, rotating: %v, endpoint: {scheme: http, host: 127.0.0.1, port: %d}, credentials: {secretRef: {name: login}}}
`, targets, rotating, f.port))
}

// lease waits for less time than a suspension lasts.
func (f *ruled) lease() lease.Lease {
	f.Helper()
	g, err := f.Acquire(f.Context(), lease.Request{Target: "shop", Wait: 25 * time.Second})
	f.check(err)
	return g.Leases[0]
}

func (f *ruled) refusal() *lease.NoMatch {
	f.Helper()
	_, err := f.Acquire(f.Context(), lease.Request{Target: "shop"})
	none, ok := errors.AsType[*lease.NoMatch](err)
	if !ok {
		f.Fatalf("got %v, want a refusal", err)
	}
	return none
}

func (f *ruled) command(line string) (string, error) {
	var out strings.Builder
	root := &cobra.Command{SilenceErrors: true}
	root.AddCommand(remote.Commands()...)
	root.SetOut(&out)
	root.SetArgs(append(strings.Fields(line), "--server", f.url))
	err := root.ExecuteContext(f.Context())
	return out.String(), err
}

func TestTargetsChangeWithoutRestart(t *testing.T) {
	f := startRuled(t, "[{name: shop, maxPerProxy: 1}]", false)
	f.lease()
	if none := f.refusal(); none.Paced != 1 {
		t.Errorf("refusal %+v, want one paced proxy", *none)
	}
	f.declare("[{name: shop, rate: 0.001}]", false)
	f.server.reload()
	f.lease()
	if none := f.refusal(); !none.OverRate || none.RetryAfter < 10*time.Minute {
		t.Errorf("refusal %+v, want one by the rate", *none)
	}
	if strings.Contains(f.log.String(), "FleetConfiguration") {
		t.Errorf("the log asks for a restart:\n%s", f.log.String())
	}
}

func TestCooldownsAreShownAndCleared(t *testing.T) {
	f := startRuled(t, "[{name: shop}]", false)
	_, err := f.command("lease report --retry-after 1h " + f.lease().ID + " rate_limited")
	f.check(err)
	list, err := f.ListCooldowns(t.Context(), lease.CooldownFilter{Key: "one"})
	if err != nil || list.Count != 1 || list.Cooldowns[0].Until.Sub(list.Cooldowns[0].Since) != time.Hour || list.Cooldowns[0].InARow != 1 {
		t.Fatalf("cooldowns: %+v, %v", list, err)
	}
	if out, err := f.command("get cooldowns --target shop"); err != nil || !strings.Contains(out, "rate_limited") {
		t.Errorf("get cooldowns: %q, %v", out, err)
	}
	page := httptest.NewRecorder()
	f.server.service.Handler().ServeHTTP(page, httptest.NewRequest(http.MethodGet, f.url+"/", nil))
	_, rules, _ := strings.Cut(page.Body.String(), `id="rules"`)
	_, row, _ := strings.Cut(rules, ">shop<")
	if row, _, _ = strings.Cut(row, "</tr>"); !strings.Contains(row, "proxies/default/one") {
		t.Errorf("the target's row does not link to the proxy: %q", row)
	}
	if _, err := f.command("cooldown clear"); err == nil {
		t.Error("clear works without a filter or --all")
	}
	if _, err := f.command("cooldown clear --proxy= --target shop"); err == nil {
		t.Error("an empty --proxy selected all proxies")
	}
	_, err = f.command("cooldown clear --target news")
	f.check(err)
	f.refusal()
	_, err = f.command("cooldown clear --proxy default/one --target shop")
	f.check(err)
	f.lease()
}

func TestRotatingProxy(t *testing.T) {
	f := startRuled(t, "[]", true)
	f.check(f.Report(t.Context(), f.lease().ID, lease.Report{Outcome: lease.Banned}))
	if l := f.lease(); !l.Proxy.Rotating || l.Proxy.User.Reveal() != "me-"+l.ID {
		t.Errorf("lease %+v with user %q", l, l.Proxy.User.Reveal())
	}
	if _, ok := f.logins.Load("me-probe"); !ok {
		t.Error("the probe does not replace the placeholder")
	}
}

func TestProbeEndsSuspension(t *testing.T) {
	f := startRuled(t, "[]", false)
	for _, l := range []lease.Lease{f.lease(), f.lease(), f.lease(), f.lease()} {
		f.broken.Store(true)
		f.check(f.Report(t.Context(), l.ID, lease.Report{Outcome: lease.Failed}))
	}
	if out, err := f.command("explain one -o json"); err != nil || !strings.Contains(out, "suspendedUntil") {
		t.Errorf("explain: %s, %v", out, err)
	}
	f.broken.Store(false)
	f.lease()
}
