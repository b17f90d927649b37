package leasehttp_test

import (
	"bufio"
	"context"
	"errors"
	"io"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/proxyfleet/fleet/internal/testbed/testenv"
	"github.com/proxyfleet/fleet/lease"
	"github.com/proxyfleet/fleet/lease/leasehttp"
)

func TestContextSetsSessionAndSelector(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store := newStore(t, nil)
		for _, name := range []string{"DE-cheap-1", "DE-cheap-2", "FR-cheap-1", "FR-dear-1"} {
			parts := strings.Split(name, "-")
			store.Set(lease.Candidate{Key: name, Healthy: true, MaxLeases: 1, Attributes: map[string]string{"country": parts[0], "tier": parts[1]},
				Endpoint: lease.Endpoint{Name: name, Scheme: "http", Host: "192.0.2.7", Port: 3128}})
		}
		rt := newTransport(t, leasehttp.Config{Store: store, Base: newPipes(t, site),
			Selector: map[string]string{"country": "DE", "tier": "cheap"}, Session: func(*http.Request) string { return "all" }})
		check := func(ctx context.Context, want ...string) {
			t.Helper()
			for _, proxy := range want {
				r, _ := http.NewRequestWithContext(ctx, http.MethodGet, page, nil)
				if resp, _, err := send(t, rt, r); leasehttp.Served(resp) != proxy {
					t.Errorf("got %q, %v; want %s", leasehttp.Served(resp), err, proxy)
				}
			}
		}
		rotating := leasehttp.WithSession(t.Context(), "")
		french := leasehttp.WithSelector(rotating, map[string]string{"country": "FR"})
		check(t.Context(), "DE-cheap-1", "DE-cheap-1")
		check(leasehttp.WithSession(t.Context(), "alice"), "DE-cheap-2", "DE-cheap-2")
		check(french, "FR-cheap-1", "FR-cheap-1")
		check(leasehttp.WithSelector(french, map[string]string{"tier": "dear"}), "FR-dear-1")
		check(rotating, "DE-cheap-1", "DE-cheap-2")
	})
}

// events sends one event, and keeps the stream open.
func events(w http.ResponseWriter, r *http.Request) {
	if r.URL.Path != "/silent" {
		w.Header().Set("Content-Type", "text/event-stream; charset=utf-8")
		io.WriteString(w, "data: 1\n")
		http.NewResponseController(w).Flush()
	}
	<-r.Context().Done()
}

func TestEventIsPassedOnAsItArrives(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		client := http.Client{Transport: newTransport(t, leasehttp.Config{Store: single(t), Base: newPipes(t, events)}), Timeout: time.Millisecond}
		resp, err := client.Get(page)
		testenv.Check(t, err)
		defer resp.Body.Close()
		if event, err := bufio.NewReader(resp.Body).ReadString('\n'); event != "data: 1\n" {
			t.Errorf("got %q, %v", event, err)
		}
	})
}

func TestCloseEndsRequestsUnderWay(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var n connections
		store := single(t)
		rt := newTransport(t, leasehttp.Config{Store: store, Base: n.over(newPipes(t, events)), Wait: time.Minute})
		errs := make(chan error)
		fetch := func(path string) {
			_, _, err := get(t, rt, page+path)
			errs <- err
		}
		const requests = 12 // two wait for a lease
		for range requests / 2 {
			go fetch("silent")
			go fetch("stream")
		}
		synctest.Wait()
		began := time.Now()
		rt.Close()
		go fetch("later")
		for range requests + 1 {
			if err := <-errs; !errors.Is(err, lease.ErrStopped) {
				t.Errorf("got %v, want %v", err, lease.ErrStopped)
			}
		}
		synctest.Wait()
		if time.Since(began) > 0 || n.open.Load() != 0 || len(store.Counts()) > 0 || len(store.said()) > 0 {
			t.Errorf("after %v: %d connections, leases %v, reports %v", time.Since(began), n.open.Load(), store.Counts(), store.said())
		}
	})
}
