package client_test

import (
	"context"
	"errors"
	"net"
	"net/http"
	"net/http/httptest"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"go.opentelemetry.io/otel/trace"

	"github.com/proxyfleet/fleet/discovery"
	"github.com/proxyfleet/fleet/discovery/client"
	"github.com/proxyfleet/fleet/internal/testbed/mocknet"
	"github.com/proxyfleet/fleet/internal/testbed/poll"
	"github.com/proxyfleet/fleet/internal/testbed/testenv"
	"github.com/proxyfleet/fleet/lease"
	"github.com/proxyfleet/fleet/proxy"
)

func TestCloseEndsCallsAndRetries(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store, err := lease.NewMemory(lease.Config{})
		testenv.Check(t, err)
		endpoint := lease.Endpoint{Name: "a", Scheme: "http", Host: "192.0.2.7", Port: 3128}
		store.Set(lease.Candidate{Key: "default/a", Endpoint: endpoint, MaxLeases: 1, Healthy: true})
		api, err := discovery.New(discovery.Config{Proxies: proxy.NewMemory(proxy.MemoryConfig{}), Leases: store, AnyHost: true})
		testenv.Check(t, err)
		var calls atomic.Int32
		pipes := &http.Transport{DialContext: mocknet.InMemory(t).Everywhere(func(w http.ResponseWriter, r *http.Request) {
			calls.Add(1)
			if r.Method == http.MethodDelete {
				w.WriteHeader(http.StatusBadGateway)
				return
			}
			api.ServeHTTP(w, r)
		})}
		c := newClient(t, client.Config{BaseURL: "http://api.test", HTTPClient: &http.Client{Transport: pipes}})
		grant, err := c.Acquire(t.Context(), lease.Request{TTL: time.Hour})
		testenv.Check(t, err)
		c.Release(t.Context(), grant.Leases[0].ID)
		waiting := make(chan error)
		go func() {
			_, err := c.Acquire(t.Context(), lease.Request{Wait: time.Minute})
			waiting <- err
		}()

		began := time.Now()
		first, second, waited := c.Close(), c.Close(), <-waiting
		if first == nil || second != nil || !errors.Is(waited, lease.ErrStopped) || time.Since(began) > 5*time.Second {
			t.Errorf("after %v, Close has returned %v and %v, and the waiting call %v", time.Since(began), first, second, waited)
		}
		synctest.Wait()
		before := calls.Load()
		_, err = c.Renew(t.Context(), grant.Leases[0].ID, 0)
		time.Sleep(time.Minute)
		if !errors.Is(err, lease.ErrStopped) || calls.Load() != before {
			t.Errorf("a closed client has returned %v, and made %d calls", err, calls.Load()-before)
		}
	})
}

func TestCloseClosesConnections(t *testing.T) {
	closed := make(chan struct{}, 1)
	server := httptest.NewUnstartedServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
	server.Config.ConnState = func(_ net.Conn, state http.ConnState) {
		if state == http.StateClosed {
			closed <- struct{}{}
		}
	}
	server.Start()
	defer server.Close()
	c := newClient(t, client.Config{BaseURL: server.URL})
	testenv.Check(t, c.Release(t.Context(), "x"))
	testenv.Check(t, c.Close())
	select {
	case <-closed:
	case <-time.After(poll.Patience):
		t.Error("the connection is still open")
	}
}

// tracedStore notes the trace of a release.
type tracedStore struct {
	fixed
	seen chan trace.TraceID
}

func (s tracedStore) Release(ctx context.Context, _ string) error {
	s.seen <- trace.SpanContextFromContext(ctx).TraceID()
	return nil
}

func TestTraceContinuesInTheServer(t *testing.T) {
	store := tracedStore{seen: make(chan trace.TraceID, 1)}
	span := trace.NewSpanContext(trace.SpanContextConfig{TraceID: trace.TraceID{7}, SpanID: trace.SpanID{1}})
	testenv.Check(t, serve(t, discovery.Config{Leases: store}).Release(trace.ContextWithSpanContext(t.Context(), span), "x"))
	if got := <-store.seen; got != span.TraceID() {
		t.Errorf("the server is in the trace %v, want %v", got, span.TraceID())
	}
}
