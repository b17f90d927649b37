package leasehttp_test

import (
	"context"
	"crypto/tls"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"golang.org/x/net/http2"

	"github.com/proxyfleet/fleet/internal/testbed/testenv"
	"github.com/proxyfleet/fleet/lease"
	"github.com/proxyfleet/fleet/lease/leasehttp"
	"github.com/proxyfleet/fleet/secret"
)

// connections counts those that a transport has dialled, and those that are open.
type connections struct{ dialled, open atomic.Int32 }

type countedConn struct {
	net.Conn
	closed func()
}

func (c countedConn) Close() error { c.closed(); return c.Conn.Close() }

func (n *connections) over(base *http.Transport) *http.Transport {
	return &http.Transport{DialContext: func(ctx context.Context, network, address string) (net.Conn, error) {
		n.dialled.Add(1)
		n.open.Add(1)
		c, err := base.DialContext(ctx, network, address)
		return countedConn{c, sync.OnceFunc(func() { n.open.Add(-1) })}, err
	}}
}

func TestWhichRequestsShareAConnection(t *testing.T) {
	type change = func(*lease.Candidate, *http.Request)
	named := func(c *lease.Candidate, _ *http.Request) { c.Endpoint.Host = "proxy.test" }
	sticky := func(c *lease.Candidate, r *http.Request) { named(c, r); r.Header.Set("Cookie", "me") }
	for name, test := range map[string]struct {
		reuse        leasehttp.Reuse
		both, second change
		want         int32
	}{
		"by default":                    {want: 1},
		"off":                           {reuse: leasehttp.ReuseOff, want: 2},
		"host name":                     {both: named, want: 2},
		"host name, all":                {reuse: leasehttp.ReuseAll, both: named, want: 1},
		"rotating":                      {reuse: leasehttp.ReuseAll, both: func(c *lease.Candidate, _ *http.Request) { c.Endpoint.Rotating = true }, want: 2},
		"another login":                 {second: func(c *lease.Candidate, _ *http.Request) { c.Endpoint.Password = secret.New("new") }, want: 2},
		"another incarnation":           {second: func(c *lease.Candidate, _ *http.Request) { c.Incarnation = "new" }, want: 2},
		"another session":               {second: func(_ *lease.Candidate, r *http.Request) { r.Header.Set("Cookie", "new") }, want: 2},
		"POST":                          {second: func(_ *lease.Candidate, r *http.Request) { r.Method = http.MethodPost }, want: 1},
		"POST, addresses":               {reuse: leasehttp.ReuseAddresses, second: func(_ *lease.Candidate, r *http.Request) { r.Method = http.MethodPost }, want: 2},
		"host name, session":            {both: sticky, want: 1},
		"host name, session, addresses": {reuse: leasehttp.ReuseAddresses, both: sticky, want: 2},
		"host name, constant exit":      {both: func(c *lease.Candidate, r *http.Request) { named(c, r); c.Endpoint.ConstantExit = true }, want: 1},
		"rotating, session":             {both: func(c *lease.Candidate, r *http.Request) { sticky(c, r); c.Endpoint.Rotating = true }, want: 1},
		"NTLM":                          {both: func(_ *lease.Candidate, r *http.Request) { r.Header.Set("Authorization", "NTLM x") }, want: 2},
	} {
		synctest.Test(t, func(t *testing.T) {
			var n connections
			store := newStore(t, nil)
			rt := newTransport(t, leasehttp.Config{Store: store, Base: n.over(newPipes(t, site)), Reuse: test.reuse,
				Session: func(r *http.Request) string { return r.Header.Get("Cookie") }})
			c := lease.Candidate{Key: "a", Healthy: true, MaxLeases: 1, Endpoint: lease.Endpoint{Scheme: "http", Host: "192.0.2.7", Port: 1}}
			r, _ := http.NewRequestWithContext(t.Context(), http.MethodGet, page, nil)
			for _, change := range []change{test.both, test.second} {
				if r = r.Clone(t.Context()); change != nil {
					change(&c, r)
				}
				store.Set(c)
				if _, _, err := send(t, rt, r); err != nil {
					t.Fatal(err)
				}
			}
			if got := n.dialled.Load(); got != test.want {
				t.Errorf("%s: %d connections, want %d", name, got, test.want)
			}
		})
	}
}

func TestIdleConnectionsEnd(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var n connections
		store := single(t)
		rt := newTransport(t, leasehttp.Config{Store: store, Classify: leasehttp.Signs{}.Classify, Base: n.over(newPipes(t, func(w http.ResponseWriter, r *http.Request) {
			if r.Host == "guard.test" {
				w.WriteHeader(http.StatusForbidden)
			}
		}))})
		for name, end := range map[string]func(){
			"a ban": func() { get(t, rt, "http://guard.test/") }, "90 s": func() { time.Sleep(90 * time.Second) }, "a call": rt.CloseIdleConnections,
		} {
			for i := range 100 {
				get(t, rt, fmt.Sprintf("http://host%d.test/", i))
			}
			before := n.open.Load()
			end()
			if synctest.Wait(); before != 64 || n.open.Load() != 0 {
				t.Errorf("%d connections are open before %s and %d after, want 64 and 0", before, name, n.open.Load())
			}
		}
	})
}

func TestConnectionSurvivesRefusal(t *testing.T) {
	for _, status := range []int{http.StatusForbidden, http.StatusTooManyRequests} {
		synctest.Test(t, func(t *testing.T) {
			var n connections
			rt := newTransport(t, leasehttp.Config{Store: single(t), Base: n.over(newPipes(t, func(w http.ResponseWriter, r *http.Request) {
				if r.URL.Path == "/refused" {
					http.Error(w, "no", status)
				}
			}))})
			for _, path := range []string{"/", "/refused", "/"} {
				get(t, rt, "http://shop.test"+path)
				time.Sleep(89 * time.Second)
			}
			if got := n.dialled.Load(); got != 1 {
				t.Errorf("%d connections around a %d, want 1", got, status)
			}
		})
	}
}

// The proxy closes each connection when the second request arrives.
func TestStaleConnectionCausesNoReport(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store := single(t)
		rt := newTransport(t, leasehttp.Config{Store: store, Retries: -1, Base: newPipes(t, func(w http.ResponseWriter, _ *http.Request) {
			c, in, _ := http.NewResponseController(w).Hijack()
			defer c.Close()
			io.WriteString(c, "HTTP/1.1 204 No Content\r\n\r\n")
			http.ReadRequest(in.Reader)
		})})
		for range 3 {
			if _, _, err := get(t, rt, page); err != nil {
				t.Fatal(err)
			}
		}
		if said := store.said(); !slices.Equal(said, slices.Repeat([]string{"berlin ok"}, 3)) {
			t.Errorf("reports %v", said)
		}
	})
}

// The site speaks HTTP/2, and closes each connection when the second request arrives.
func TestStaleHTTP2ConnectionCausesNoReport(t *testing.T) {
	var visitors sync.Map
	proxies, endpoints := fleetOf(t, 1)
	target := newTarget(t, true, func(_ http.ResponseWriter, r *http.Request) {
		if _, again := visitors.LoadOrStore(r.RemoteAddr, true); again {
			proxies[0].Cut()
		}
	})
	store := newStore(t, endpoints)
	rt := newTransport(t, leasehttp.Config{Store: store, Retries: -1})
	for range 3 {
		if _, _, err := get(t, rt, target.URL); err != nil {
			t.Fatal(err)
		}
	}
	if said := store.said(); !slices.Equal(said, slices.Repeat([]string{"a ok"}, 3)) {
		t.Errorf("reports %v", said)
	}
}

// Package http2 gives a transport a pool that all its clones share.
func TestNoConnectionOfBaseIsUsed(t *testing.T) {
	target, base := newTarget(t, true, site), trusting(t)
	testenv.Check(t, http2.ConfigureTransport(base)) //nolint:staticcheck // deprecated, and still common
	defer base.CloseIdleConnections()
	_, direct, err := get(t, base, target.URL)
	testenv.Check(t, err)
	proxies, endpoints := fleetOf(t, 1)
	_, body, err := get(t, newTransport(t, leasehttp.Config{Store: newStore(t, endpoints), Base: base}), target.URL)
	if want := "HTTP/2.0 " + proxies[0].source + " "; err != nil || body != want {
		t.Errorf("got %q, %v; want %q, and %q without a proxy", body, err, want, direct)
	}
}

// The site refuses the first stream of a connection, which net/http repeats there, and closes the connection after the second.
func TestPostIsNotRepeatedAfterARefusedStream(t *testing.T) {
	var executed atomic.Int32
	target := httptest.NewUnstartedServer(nil)
	target.EnableHTTP2 = true
	target.Config.TLSNextProto = map[string]func(*http.Server, *tls.Conn, http.Handler){"h2": func(_ *http.Server, c *tls.Conn, _ http.Handler) {
		_, _ = io.CopyN(io.Discard, c, int64(len(http2.ClientPreface)))
		frames := http2.NewFramer(c, c)
		for err := frames.WriteSettings(); err == nil; {
			var f http2.Frame
			if f, err = frames.ReadFrame(); err != nil || f.Header().Type != http2.FrameHeaders {
				continue
			}
			if f.Header().StreamID > 1 {
				executed.Add(1)
				return
			}
			err = frames.WriteRSTStream(1, http2.ErrCodeRefusedStream)
		}
	}}
	target.StartTLS()
	defer target.Close()
	_, endpoints := fleetOf(t, 1)
	req, err := http.NewRequestWithContext(t.Context(), http.MethodPost, target.URL, nil)
	testenv.Check(t, err)
	resp, err := newTransport(t, leasehttp.Config{Store: newStore(t, endpoints)}).RoundTrip(req)
	if err == nil {
		resp.Body.Close()
	}
	if n := executed.Load(); n != 1 || err == nil {
		t.Errorf("the site got the request %d times, and RoundTrip returned %v; want once, and an error", n, err)
	}
}
