package released

import (
	"context"
	"errors"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/proxyfleet/fleet/discovery"
	"github.com/proxyfleet/fleet/lease"
	"github.com/proxyfleet/fleet/provider"
	"github.com/proxyfleet/fleet/provider/monitor"
	"github.com/proxyfleet/fleet/proxy"
	"github.com/proxyfleet/fleet/secret"
)

// failing is a lease store that does not renew.
type failing struct {
	lease.Store
	err error
}

func (f failing) Renew(context.Context, string, time.Duration) (lease.Lease, error) {
	return lease.Lease{}, f.err
}

// TestOtherErrors provokes the errors of a release that a healthy fleet does not show.
func TestOtherErrors(t *testing.T) {
	const renew = "POST http://localhost/v1/leases/a/renew"
	fails := func(err error) discovery.Config { return discovery.Config{Leases: failing{err: err}} }
	for _, test := range []struct {
		word    string
		status  int
		config  discovery.Config
		request string
		headers string
		body    string
	}{
		{word: "unauthorized", status: 401, config: discovery.Config{Token: secret.New(apiToken)}, request: renew},
		{word: "cross_origin", status: 403, request: renew, headers: "cross-site"},
		{word: "host_not_allowed", status: 403, request: "POST http://fleet.example.com/v1/leases"},
		{word: "proxy_gone", status: 410, config: fails(lease.ErrProxyGone), request: renew},
		{word: "body_too_large", status: 413, request: renew, body: strings.Repeat(" ", 1<<16+1)},
		{word: "internal", status: 500, config: fails(errors.New("broken")), request: renew},
		{word: "not_supported", status: 501, request: "GET http://localhost/v1/backup"},
		{word: "not_ready", status: 503, config: fails(lease.ErrNotReady), request: renew},
		{word: "timeout", status: 503, config: fails(context.DeadlineExceeded), request: renew},
	} {
		t.Run(test.word, func(t *testing.T) {
			method, url, _ := strings.Cut(test.request, " ")
			r := httptest.NewRequestWithContext(t.Context(), method, url, strings.NewReader(test.body+"{}"))
			r.Header.Set("Sec-Fetch-Site", test.headers)
			status, body := answer(t, handler(t, test.config), r)
			if err := readObjects(t).checkError(test.word, body); err != nil || status != test.status {
				t.Errorf("a release answered with %d %s, which programs compare with: keep both. Now it is %d: %v", test.status, test.word, status, err)
			}
		})
	}
}

// handler returns an API with a store that holds nothing, unless the configuration has one.
func handler(t *testing.T, c discovery.Config) http.Handler {
	t.Helper()
	if c.Proxies == nil {
		c.Proxies = proxy.NewMemory(proxy.MemoryConfig{Fleet: "released"})
	}
	if c.Leases == nil {
		c.Leases = failing{}
	}
	h, err := discovery.New(c)
	if err != nil {
		t.Fatal(err)
	}
	return h
}

func answer(t *testing.T, h http.Handler, r *http.Request) (status int, body []byte) {
	t.Helper()
	w := httptest.NewRecorder()
	h.ServeHTTP(w, r)
	return w.Code, w.Body.Bytes()
}

// stuck is a store whose List blocks until it is released.
type stuck struct {
	proxy.Store
	release chan struct{}
}

func (s stuck) List(context.Context) ([]*proxy.Proxy, error) {
	<-s.release
	return nil, nil
}

// A list that waits too long for others is answered with busy.
func TestBusy(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store := stuck{release: make(chan struct{})}
		h := handler(t, discovery.Config{Proxies: store})
		list := func() (int, []byte) {
			return answer(t, h, httptest.NewRequestWithContext(t.Context(), "GET", "http://localhost/v1/proxies", http.NoBody))
		}
		var others sync.WaitGroup
		for range 4 {
			others.Go(func() { list() })
		}
		synctest.Wait()
		status, body := list()
		if err := readObjects(t).checkError("busy", body); err != nil || status != 503 {
			t.Errorf("a release answered with 503 busy, which programs compare with: keep both. Now it is %d: %v", status, err)
		}
		close(store.release)
		others.Wait()
	})
}

// TestOtherWords provokes the status words of a release that are neither constants nor shown by a healthy fleet.
func TestOtherWords(t *testing.T) {
	notReady := monitor.Target{TargetStatus: provider.TargetStatus{Target: "host"}}
	h := handler(t, discovery.Config{
		Providers: func() []monitor.Result { return []monitor.Result{{}, {Targets: []monitor.Target{notReady}}} },
		Explain: func(context.Context, proxy.Key) (discovery.Explanation, error) {
			return discovery.Explanation{Proxy: new(proxy.Proxy), Cooldowns: []discovery.Cooldown{{HalfOpen: true}}}, nil
		},
	})
	for path, words := range map[string][]string{
		"/v1/providers":                   {`"Unknown"`, `"False"`},
		"/v1/proxies/default/one/explain": {`"half-open"`},
	} {
		_, body := answer(t, h, httptest.NewRequestWithContext(t.Context(), "GET", "http://localhost"+path, http.NoBody))
		for _, word := range words {
			if !strings.Contains(string(body), word) {
				t.Errorf("GET %s does not answer with the word %s, as a release did: keep it. The answer: %s", path, word, body)
			}
		}
	}
}
