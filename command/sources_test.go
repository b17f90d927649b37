package command

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/proxyfleet/fleet/internal/testbed/poll"
	"github.com/proxyfleet/fleet/internal/testbed/testenv"
	"github.com/proxyfleet/fleet/lease"
)

func awaitPage(t *testing.T, s *standalone, path, want string) {
	t.Helper()
	poll.For(t, func() string {
		w := httptest.NewRecorder()
		s.service.Handler().ServeHTTP(w, httptest.NewRequestWithContext(t.Context(), http.MethodGet, "http://localhost"+path, nil))
		if got := w.Body.String(); !strings.Contains(got, want) || strings.Contains(got, "sesame") {
			return fmt.Sprintf("want %s and no secret in %.2000s", want, got)
		}
		return ""
	})
}

// ENTRIES sets the length of the list.
func TestListFromURL(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	n, err := strconv.Atoi(cmp.Or(os.Getenv("ENTRIES"), "50"))
	testenv.Check(t, err)
	upstream, dir := startVendor(t, func() {}), t.TempDir()
	const outage = -1
	var version atomic.Int64
	shop := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		v := int(version.Load())
		if v == outage {
			w.WriteHeader(http.StatusServiceUnavailable)
			return
		}
		for i := range n + v { // each version has its own length, by which the status shows it
			fmt.Fprintf(w, "%s:v%d-%d:sesame%[2]d\n", upstream.address, v, i)
		}
	}))
	defer shop.Close()
	gateway, state := fmt.Sprint("127.0.0.1:", testenv.ReservePort(t)), filepath.Join(dir, "state.db")
	flags := []string{"--proxies", shop.URL + "?key=sesame", "--proxies-allow-internal", "--proxies-probe-url", "http://" + upstream.address, "--state", state}
	settled := func(version int) string { return fmt.Sprintf(`"entries":%d,"ready":%[1]d,"leaving":0`, n+version) }

	t.Run("a swap fails no request", func(t *testing.T) {
		s := startWithFlags(t, append(flags, "--gateway-listen", gateway)...)
		awaitPage(t, s, "/v1/sources", settled(0))
		var crawlers sync.WaitGroup
		defer crawlers.Wait()
		ctx, stop := context.WithCancel(t.Context())
		defer stop()
		for _, login := range []string{"", "session=a:"} {
			crawlers.Go(func() {
				for ctx.Err() == nil && !t.Failed() {
					wantDownload(t, gateway, login, "begin end")
				}
			})
		}
		version.Add(1)
		s.reload()
		awaitPage(t, s, "/v1/sources", settled(1))
	})
	t.Run("a restart during an outage serves the last list", func(t *testing.T) {
		version.Store(outage)
		s := startWithFlags(t, flags...)
		grant, err := s.service.Leases().Acquire(t.Context(), lease.Request{})
		if err != nil || grant.Leases[0].Proxy.Password.Reveal() != "sesame1" {
			t.Fatalf("no lease with the new password: %v", err)
		}
		testenv.Check(t, s.service.Leases().Release(t.Context(), grant.Leases[0].ID))
		awaitPage(t, s, "/", "Failing")
		awaitPage(t, s, "/v1/sources", settled(1))
	})
	t.Run("a document replaces the source", func(t *testing.T) {
		list, document := filepath.Join(dir, "list.txt"), filepath.Join(dir, "fleet.yaml")
		replaceFile(t, list, upstream.address)
		replaceFile(t, document, fmt.Sprintf("apiVersion: crawl.example.com/v1alpha1\nkind: ProxySource\nmetadata: {name: own}\n"+
			"spec: {file: %q, refresh: 1m, template: {attributes: {tier: gold}, healthCheck: {url: 'http://%s'}}}", list, upstream.address))
		s := startWithFlags(t, "-f", document, "--state", state)
		awaitPage(t, s, "/v1/sources", `"name":"own","entries":1,"ready":1`)
		awaitPage(t, s, "/v1/sources", `"count":1}`)
		awaitPage(t, s, "/v1/proxies", `"count":1}`)
		awaitPage(t, s, "/v1/proxies", `"tier":"gold"`)
	})
}
