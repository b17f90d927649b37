package client_test

import (
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/proxyfleet/fleet/discovery"
	"github.com/proxyfleet/fleet/discovery/client"
	"github.com/proxyfleet/fleet/internal/testbed/testenv"
	"github.com/proxyfleet/fleet/lease"
	"github.com/proxyfleet/fleet/traffic"
)

func TestPacingReachesTheStore(t *testing.T) {
	store, err := lease.NewMemory(lease.Config{Targets: []lease.Rule{{Name: "*.shop", Interval: time.Hour}, {Name: "fast", Rate: 100}}})
	testenv.Check(t, err)
	store.Set(lease.Candidate{Key: "a", Healthy: true, MaxLeases: 1, Endpoint: lease.Endpoint{Scheme: "http", Host: "a.test", Port: 80}})
	c, ctx := serve(t, discovery.Config{Leases: store}), t.Context()
	g, err := c.Acquire(ctx, lease.Request{Target: "shop"})
	testenv.Check(t, err)
	l := g.Leases[0]
	_, err = c.Admit(ctx, l.ID, "", 0)
	if none, ok := errors.AsType[*lease.NoMatch](err); !ok || none.Paced != 1 || !l.Paced {
		t.Errorf("a second request on %+v: %v", l, err)
	}
	for _, target := range []string{"fast", "fast", "news"} {
		if paced, err := c.Admit(ctx, l.ID, target, time.Hour); err != nil || paced != (target == "fast") {
			t.Errorf("%s: %v, %v", target, paced, err)
		}
	}
	testenv.Check(t, c.Report(ctx, l.ID, lease.Report{Outcome: lease.RateLimited, Target: "news", Detected: true}))
	list, err := c.ListTargets(ctx)
	if got := list.Targets; len(got) != 3 || got[0].Rule.IntervalSeconds != 3600 || got[2].Learned.IntervalSeconds != 1 {
		t.Errorf("got %+v, %v", got, err)
	}
}

func TestReleasedServerGetsTheCountsThatItKnows(t *testing.T) {
	batches := make(chan string, 2)
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if body, _ := io.ReadAll(r.Body); strings.Contains(string(body), "pageless") || strings.Contains(string(body), "observations") {
			http.Error(w, `{"error":"invalid_request","message":"unknown field \"pageless\""}`, http.StatusBadRequest)
		} else {
			batches <- string(body)
			w.WriteHeader(http.StatusNoContent)
		}
	}))
	defer server.Close()
	c := newClient(t, client.Config{BaseURL: server.URL})
	counts := traffic.Batch{Entries: []traffic.Entry{{Counts: traffic.Counts{Requests: 7, Successes: 7, Pageless: 2}}}}
	testenv.Check(t, c.AddTraffic(t.Context(), counts))
	testenv.Check(t, c.AddTraffic(t.Context(), traffic.Batch{Observations: []traffic.Observation{{Count: 1}}}))
	if got := <-batches; !strings.Contains(got, `"requests":7`) || len(batches) > 0 || counts.Entries[0].Pageless != 2 {
		t.Errorf("the server got %s and %d more", got, len(batches))
	}
}

func TestReleasedServerGetsObservationsWithoutUncompressedBytes(t *testing.T) {
	batches := make(chan string, 1)
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		if strings.Contains(string(body), "uncompressedBytes") {
			http.Error(w, `{"error":"invalid_request","message":"unknown field \"uncompressedBytes\""}`, http.StatusBadRequest)
			return
		}
		batches <- string(body)
		w.WriteHeader(http.StatusNoContent)
	}))
	defer server.Close()
	b := traffic.Batch{Observations: []traffic.Observation{{Host: "shop.test", Count: 1, UncompressedBytes: 9}}}
	testenv.Check(t, newClient(t, client.Config{BaseURL: server.URL}).AddTraffic(t.Context(), b))
	if len(batches) != 1 || !strings.Contains(<-batches, "shop.test") {
		t.Error("the server has not got the fields that it knows")
	}
}

func TestCountriesWithReleasedServer(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if body, _ := io.ReadAll(r.Body); strings.Contains(string(body), "country") || !strings.Contains(string(body), "pageless") {
			http.Error(w, `{"error":"invalid_request","message":"unknown field \"country\""}`, http.StatusBadRequest)
			return
		}
		w.Header().Set("Content-Type", "application/json")
		_, _ = io.WriteString(w, `{"limited":["default/one"],"closed":{"default/one":{"reason":"used up"}}}`)
	}))
	defer server.Close()
	entry := traffic.Entry{Key: traffic.Key{Proxy: "default/one", Country: "us"}, Counts: traffic.Counts{Requests: 1, Successes: 1, Pageless: 1}}
	r, err := newClient(t, client.Config{BaseURL: server.URL}).DeliverTraffic(t.Context(), traffic.Batch{Entries: []traffic.Entry{entry}})
	if err != nil || len(r.Limited) != 2 || r.Closed[entry.ReceiptKey()].Reason != "used up" {
		t.Errorf("got %+v and %v, want the closure for the country too", r, err)
	}
}

func TestPacingWithReleasedServer(t *testing.T) {
	reports := make(chan string, 1)
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch body, _ := io.ReadAll(r.Body); {
		case strings.HasSuffix(r.URL.Path, "/admit"):
			http.Error(w, `{"error":"not_found"}`, http.StatusNotFound)
		case strings.Contains(string(body), "detected"):
			http.Error(w, `{"error":"invalid_request","message":"unknown field \"detected\""}`, http.StatusBadRequest)
		default:
			reports <- string(body)
		}
	}))
	defer server.Close()
	c := newClient(t, client.Config{BaseURL: server.URL})
	if _, err := c.Admit(t.Context(), "L", "", 0); !errors.Is(err, lease.ErrNotSupported) {
		t.Errorf("Admit: %v", err)
	}
	testenv.Check(t, c.Report(t.Context(), "L", lease.Report{Outcome: lease.RateLimited, RetryAfter: time.Minute, Detected: true}))
	if got := <-reports; !strings.Contains(got, `"retryAfterSeconds":60`) {
		t.Errorf("the server got %s", got)
	}
}

func TestSignsSurvive(t *testing.T) {
	signs := lease.Signs{Status: 999, Header: "X-Block: yes", Redirect: "/captcha", Text: "Sorry, <b>"}
	store, err := lease.NewMemory(lease.Config{Targets: []lease.Rule{{Name: "*", Blocked: signs}, {Name: "news"}}})
	testenv.Check(t, err)
	c := serve(t, discovery.Config{Leases: store})
	if table, err := c.Signs(t.Context()); table.Of("shop") != signs || table.Of("news") != (lease.Signs{}) {
		t.Errorf("got %v, %v", table, err)
	}
	list, err := c.ListTargets(t.Context())
	testenv.Check(t, err)
	want := client.TargetRule{BlockedStatus: signs.Status, BlockedHeader: signs.Header, BlockedRedirect: signs.Redirect, BlockedText: signs.Text}
	if got := *list.Targets[0].Rule; got != want {
		t.Errorf("the rule is listed as %+v", got)
	}
}

func TestServersWithoutSigns(t *testing.T) {
	released := over(t, func(*http.Request) (*http.Response, error) {
		return answer(http.StatusNotFound, `{"error":"not_found"}`), nil
	})
	for _, c := range []*client.Client{released, serve(t, discovery.Config{Leases: fixed{}})} {
		if _, err := c.Signs(t.Context()); !errors.Is(err, lease.ErrNotSupported) {
			t.Errorf("got %v", err)
		}
	}
}
