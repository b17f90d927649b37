package command

import (
	"encoding/base64"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/spf13/pflag"

	"github.com/proxyfleet/fleet/command/internal/cli"
	"github.com/proxyfleet/fleet/internal/testbed/double"
	"github.com/proxyfleet/fleet/internal/testbed/poll"
	"github.com/proxyfleet/fleet/lease"
)

func replaceFile(t *testing.T, path, text string) {
	t.Helper()
	if err := errors.Join(os.WriteFile(path+".new", []byte(text), 0o600), os.Rename(path+".new", path)); err != nil {
		t.Fatal(err)
	}
}

// invoke runs a command, and returns its exit code and all its output.
func invoke(t *testing.T, args ...string) (int, string) {
	t.Helper()
	var out double.Log
	code := Program{}.Run(t.Context(), args, &out, &out)
	return code, out.String()
}

func openWithFlags(t *testing.T, args ...string) *standalone {
	t.Helper()
	var o runOptions
	flags := pflag.NewFlagSet("run", pflag.ContinueOnError)
	o.addFlags(flags)
	if err := errors.Join(flags.Parse(append(args, "--listen", "127.0.0.1:0")), o.validate()); err != nil {
		t.Fatal(err)
	}
	s, err := openStandalone(t.Context(), o, slog.New(slog.DiscardHandler))
	if err != nil {
		t.Fatal(err)
	}
	return s
}

// startWithFlags runs a server until the test ends.
func startWithFlags(t *testing.T, args ...string) *standalone {
	t.Helper()
	s := openWithFlags(t, args...)
	ended := make(chan error, 1)
	go func() { ended <- s.run(t.Context()) }()
	t.Cleanup(func() {
		if err := <-ended; err != nil {
			t.Error(err)
		}
	})
	awaitReadiness(t, s)
	return s
}

// startList runs a server from a list with the users a and b of a proxy that accepts passwords which begin with "pass:".
func startList(t *testing.T, flags ...string) (s *standalone, path, address string) {
	t.Helper()
	vendor := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		login, _ := base64.StdEncoding.DecodeString(strings.TrimPrefix(r.Header.Get("Proxy-Authorization"), "Basic "))
		if !strings.Contains(string(login), ":pass:") {
			w.WriteHeader(http.StatusProxyAuthRequired)
		}
	}))
	t.Cleanup(vendor.Close)
	path, address = filepath.Join(t.TempDir(), "proxies.txt"), vendor.Listener.Addr().String()
	replaceFile(t, path, fmt.Sprintf("%s:a:pass:old\nunreadable\nb:pass:old@%[1]s\n", address))
	return startWithFlags(t, append(flags, "--proxies", path, "--proxies-probe-url", vendor.URL, "--documents-poll", "10ms")...), path, address
}

func TestListKeepsLeasesAndCooldowns(t *testing.T) {
	s, path, address := startList(t)
	leases := s.service.Fleet().Leases()
	var held lease.Grant
	poll.Until(t, "a lease", func() bool {
		var err error
		held, err = leases.Acquire(t.Context(), lease.Request{Target: "shop.example"})
		return err == nil
	})
	if code, out := invoke(t, "lease", "report", held.Leases[0].ID, "banned", "--server", s.apiServer.URL()); code != 0 {
		t.Fatal(out)
	}

	replaceFile(t, path, fmt.Sprintf("%s:b:pass:new\n%[1]s:a:pass:new\n", address))
	poll.Until(t, "the new password on the banned proxy", func() bool {
		// Leases of the other proxy stay open, so that this one gets its turn.
		g, err := leases.Acquire(t.Context(), lease.Request{})
		if err != nil {
			return false
		}
		l := g.Leases[0]
		return l.Proxy.Name == held.Leases[0].Proxy.Name && leases.Release(t.Context(), l.ID) == nil && l.Proxy.Password.Reveal() == "pass:new"
	})
	if code, out := invoke(t, "lease", "renew", held.Leases[0].ID, "--server", s.apiServer.URL()); code != 0 {
		t.Errorf("the lease is lost: %s", out)
	}
	if n := leases.Cooldowns(); n != 1 {
		t.Errorf("%d cooldowns, want 1", n)
	}
}

func TestListFlagsReachLeases(t *testing.T) {
	s, _, _ := startList(t, "--proxies-max-leases", "1", "--proxies-rotating")
	code, out := invoke(t, "lease", "acquire", "--count", "2", "--wait", "1m", "-o", "json", "--server", s.apiServer.URL())
	if code != 0 || !strings.Contains(out, `"rotating": true`) {
		t.Fatalf("want leases of rotating proxies, got exit code %d: %s", code, out)
	}
	if _, err := s.service.Fleet().Leases().Acquire(t.Context(), lease.Request{}); err == nil {
		t.Error("a proxy has a second lease")
	}
}

func TestRefusedEditIsVisible(t *testing.T) {
	s, path, address := startList(t)
	get := func(h http.Handler, target string) string {
		w := httptest.NewRecorder()
		h.ServeHTTP(w, httptest.NewRequest(http.MethodGet, target, nil))
		if w.Code != http.StatusOK {
			t.Errorf("%s: status %d", target, w.Code)
		}
		return w.Body.String()
	}
	const warning = "is not applied"
	for _, step := range []struct{ list, metric string }{{"", "1"}, {address + "\n", "0"}} {
		replaceFile(t, path, step.list)
		poll.Until(t, "the metric "+step.metric, func() bool {
			return strings.Contains(get(s.service.MetricsHandler(), "/metrics"), "\nproxyfleet_documents_unapplied "+step.metric)
		})
		refused := step.list == ""
		_, table := invoke(t, "get", "proxies", "--server", s.apiServer.URL())
		for _, text := range []string{table, get(s.service.Handler(), "/"), get(s.service.Handler(), "/readyz")} {
			if strings.Contains(text, warning) != refused {
				t.Errorf("want the warning: %v, in %.300q", refused, text)
			}
		}
	}
}

func TestMisusedFileFlags(t *testing.T) {
	for args, want := range map[string]string{
		"validate --proxies a.txt --fallback-proxies a.txt":    "name the same list",
		"validate --proxies a.txt --fallback-proxies-rotating": "needs --fallback-proxies",
		"run fleet.yaml":                               "run -f fleet.yaml",
		"validate fleet.yaml":                          "validate -f fleet.yaml",
		"run -f a.yaml b.yaml":                         "-f b.yaml",
		"run proxies.txt":                              "run --proxies proxies.txt",
		"validate --proxies a --proxies-scheme socks4": "--proxies-scheme",
		"validate --proxies a --proxies-probe-url x":   "--proxies-probe-url",
		"validate --proxies a --proxies-max-leases 0":  "--proxies-max-leases",
		"validate -f a --proxies-rotating":             "--proxies FILE",
		"validate -f a --proxies-scheme http":          "--proxies FILE",
	} {
		if code, out := invoke(t, strings.Fields(args)...); code != cli.ExitUsage || !strings.Contains(out, want) {
			t.Errorf("%s: exit code %d, %s", args, code, out)
		}
	}
}
