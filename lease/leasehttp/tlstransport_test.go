package leasehttp_test

import (
	"context"
	"crypto/tls"
	"errors"
	"io"
	"net/http"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/proxyfleet/fleet/internal/testbed/mocknet"
	"github.com/proxyfleet/fleet/lease"
	"github.com/proxyfleet/fleet/lease/leasehttp"
)

// library makes transports that behave like the worst fork of net/http: they ignore contexts, and wrap no errors.
type library struct{ made, closed atomic.Int32 }

type foreign struct {
	owner *library
	inner *http.Transport
}

func (l *library) transport(_ lease.Endpoint, dial mocknet.DialFunc) (http.RoundTripper, error) {
	l.made.Add(1)
	return foreign{l, &http.Transport{DialContext: dial, TLSClientConfig: mocknet.Trust()}}, nil
}

func (f foreign) RoundTrip(r *http.Request) (*http.Response, error) {
	resp, err := f.inner.RoundTrip(r.WithContext(context.Background()))
	if err != nil {
		return nil, errors.New(err.Error())
	}
	return resp, nil
}

func (f foreign) Close() error {
	f.owner.closed.Add(1)
	return nil
}

func TestOwnTransportsRotateAndAreReusedAndClosed(t *testing.T) {
	var l library
	target := newTarget(t, true, site)
	proxies, endpoints := fleetOf(t, 3)
	proxies[0].Kill()
	store := newStore(t, endpoints)
	rt := newTransport(t, leasehttp.Config{Store: store, TLSTransport: l.transport})
	exits := map[string]bool{postOnce(t, rt, target.URL): true} // it is retried, because it has not left
	for range 10 {
		_, body, err := get(t, rt, target.URL)
		if err != nil {
			t.Fatal(err)
		}
		exits[body] = true
	}
	rt.Close()
	if len(exits) != 2 || l.made.Load() != 3 || l.closed.Load() != 3 || !slices.Contains(store.said(), "a failed") {
		t.Errorf("exits %v, %d transports made and %d closed, reports %v", exits, l.made.Load(), l.closed.Load(), store.said())
	}
}

func TestOwnTransportSendsAPostOnceAndTimesOut(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var executed atomic.Int32
		base := newPipes(t, mocknet.InMemory(t).Front(func(_ http.ResponseWriter, r *http.Request) {
			executed.Add(1)
			io.Copy(io.Discard, r.Body)
			<-r.Context().Done()
		}, func() *tls.Config { return &tls.Config{Certificates: []tls.Certificate{mocknet.Certificate()}} }))
		store := single(t)
		store.set("paris", lease.Endpoint{Name: "paris", Scheme: "http", Host: "192.0.2.8", Port: 3128})
		rt := newTransport(t, leasehttp.Config{Store: store, Base: base, TLSTransport: new(library).transport})
		r, _ := http.NewRequestWithContext(t.Context(), http.MethodPost, "https://example.com/", strings.NewReader("order"))
		_, _, err := send(t, rt, r)
		if e, ok := errors.AsType[*leasehttp.Error](err); !ok || !e.Timeout() || executed.Load() != 1 {
			t.Errorf("got %v after %d requests, want a timeout after 1", err, executed.Load())
		}
		time.Sleep(time.Minute)
	})
}

func TestTransportThatBypassesTheProxyIsRefused(t *testing.T) {
	var direct atomic.Int32
	target := newTarget(t, true, func(http.ResponseWriter, *http.Request) { direct.Add(1) })
	_, endpoints := fleetOf(t, 2)
	store := newStore(t, endpoints)
	rt := newTransport(t, leasehttp.Config{Store: store, TLSTransport: func(lease.Endpoint, mocknet.DialFunc) (http.RoundTripper, error) {
		return trusting(t), nil
	}})
	for range 3 {
		_, _, err := get(t, rt, target.URL)
		if e, ok := errors.AsType[*leasehttp.Error](err); !ok || e.By != leasehttp.Client {
			t.Errorf("got %v, want a failure of the client", err)
		}
	}
	if direct.Load() != 1 || len(store.said()) > 0 {
		t.Errorf("%d requests without a proxy and the reports %v, want 1 and none", direct.Load(), store.said())
	}
}
