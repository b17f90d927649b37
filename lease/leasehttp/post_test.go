package leasehttp_test

import (
	"context"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"net/http"
	"net/http/httptrace"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/proxyfleet/fleet/internal/testbed/mocknet"
	"github.com/proxyfleet/fleet/internal/testbed/poll"
	"github.com/proxyfleet/fleet/internal/testbed/realproxy"
	"github.com/proxyfleet/fleet/internal/testbed/testenv"
	"github.com/proxyfleet/fleet/lease"
	"github.com/proxyfleet/fleet/lease/leasehttp"
)

const roundTrip = 50 * time.Millisecond

// distant delays the bytes and the end of each connection in both directions, so that a close and a request can cross.
func distant(t *testing.T, dial mocknet.DialFunc) mocknet.DialFunc {
	type segment struct {
		data []byte
		due  time.Time
	}
	carry := func(to, from net.Conn) {
		line := make(chan segment, 256)
		go func() {
			defer close(line)
			for buffer := make([]byte, 4096); ; {
				n, err := from.Read(buffer)
				line <- segment{slices.Clone(buffer[:n]), time.Now().Add(roundTrip / 2)}
				if err != nil {
					return
				}
			}
		}()
		defer to.Close()
		for s := range line {
			select {
			case <-time.After(max(time.Until(s.due), 1)):
			case <-t.Context().Done():
			}
			if len(s.data) > 0 {
				to.Write(s.data)
			}
		}
	}
	return func(ctx context.Context, network, address string) (net.Conn, error) {
		far, err := dial(ctx, network, address)
		if err != nil {
			return nil, err
		}
		client, near := net.Pipe()
		go carry(far, near)
		go carry(near, far)
		return client, nil
	}
}

func postOnce(t *testing.T, rt http.RoundTripper, url string) string {
	t.Helper()
	r, _ := http.NewRequestWithContext(t.Context(), http.MethodPost, url, strings.NewReader("order"))
	_, body, err := send(t, rt, r)
	if err != nil {
		t.Error(err)
	}
	return body
}

func TestPostsAvoidTheKeepAliveTimeout(t *testing.T) {
	for _, test := range []struct {
		timeout, longestPause time.Duration
		proxies, connections  int
	}{
		{time.Minute, 1, 1, 1},
		{time.Minute, 1, 10, 20},
		{time.Minute, 3 * time.Second, 1, 10},
		{time.Second, 1100 * time.Millisecond, 1, 110}, // pauses of up to 0.6 s allow reuse; without any it takes 200
		{200 * time.Millisecond, 220 * time.Millisecond, 1, 150},
		{time.Second, 500 * time.Millisecond, 3, 180},
		{time.Millisecond, 1, 1, 200}, // no keep-alive, and no header that says so
	} {
		t.Run(fmt.Sprint(test), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				var n connections
				var executed atomic.Int32
				network := mocknet.InMemory(t)
				server := &http.Server{IdleTimeout: test.timeout, Handler: http.HandlerFunc(func(http.ResponseWriter, *http.Request) { executed.Add(1) })}
				go server.Serve(network.Listen("192.0.2.7:3128"))
				defer server.Close()
				store := newStore(t, nil)
				for i := range test.proxies {
					store.set(fmt.Sprint(i), lease.Endpoint{Name: fmt.Sprint(i), Scheme: "http", Host: "192.0.2.7", Port: 3128})
				}
				rt := newTransport(t, leasehttp.Config{Store: store, Base: n.over(&http.Transport{DialContext: distant(t, network.Dial)})})
				random := rand.New(rand.NewPCG(1, 2))
				for range 200 {
					postOnce(t, rt, page)
					time.Sleep(time.Duration(random.Int64N(int64(test.longestPause))))
				}
				if executed.Load() != 200 || int(n.dialled.Load()) > test.connections {
					t.Errorf("%d of 200 arrived over %d connections, want at most %d", executed.Load(), n.dialled.Load(), test.connections)
				}
			})
		})
	}
}

func TestPostThatMayHaveArrivedIsNotResent(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var n connections
		var executed atomic.Int32
		rt := newTransport(t, leasehttp.Config{Store: single(t), Base: n.over(newPipes(t, func(_ http.ResponseWriter, r *http.Request) {
			io.Copy(io.Discard, r.Body)
			if executed.Add(1) == 2 {
				panic(http.ErrAbortHandler)
			}
		}))})
		postOnce(t, rt, page)
		r, _ := http.NewRequestWithContext(t.Context(), http.MethodPost, page, strings.NewReader("order"))
		if _, _, err := send(t, rt, r); err == nil || executed.Load() != 2 || n.dialled.Load() != 1 {
			t.Errorf("got %v after %d requests over %d connections, want an error after 2 over 1", err, executed.Load(), n.dialled.Load())
		}
	})
}

func TestPostIsResentIfItsConnectionClosesBeforeTheWrite(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		served := make(chan net.Conn, 3)
		rt := newTransport(t, leasehttp.Config{Store: single(t), Retries: -1, Base: newPipes(t, func(w http.ResponseWriter, r *http.Request) {
			body, _ := io.ReadAll(r.Body)
			c, _, _ := http.NewResponseController(w).Hijack()
			served <- c
			fmt.Fprintf(c, "HTTP/1.1 200 OK\r\nContent-Length: %d\r\n\r\n%s", len(body), body)
		})})
		postOnce(t, rt, page)
		ctx := httptrace.WithClientTrace(t.Context(), &httptrace.ClientTrace{GotConn: func(c httptrace.GotConnInfo) {
			if c.Reused {
				(<-served).Close()
				time.Sleep(time.Millisecond)
			}
		}})
		r, _ := http.NewRequestWithContext(ctx, http.MethodPost, page, strings.NewReader("second"))
		if _, body, err := send(t, rt, r); body != "second" || len(served) != 1 {
			t.Errorf("got %q, %v, with %d open connections", body, err, len(served))
		}
	})
}

// Each client pauses for a time around the timeout, which is that of a real clock.
func TestPostsAtNginx(t *testing.T) {
	t.Parallel()
	log := filepath.Join(t.TempDir(), "access.log")
	port := realproxy.Nginx(t, mocknet.Certificate(), `keepalive_timeout 1s; keepalive_requests 5; access_log "`+log+`"; return 200 "$server_protocol $connection_requests";`)
	_, endpoints := fleetOf(t, 1)
	var clients sync.WaitGroup
	var sent atomic.Int32
	var answers sync.Map
	for i := range 16 {
		base := trusting(t)
		base.ForceAttemptHTTP2 = i%2 == 0
		base.DialContext = distant(t, mocknet.Loopback(t).Dial)
		rt := newTransport(t, leasehttp.Config{Store: newStore(t, endpoints), Base: base})
		near := time.Second - time.Duration(i/2)*roundTrip/5
		clients.Go(func() {
			for _, pause := range []time.Duration{0, near, 0, 0, near, 0, 0, 0, 0, 0, 0} {
				<-time.After(pause)
				answers.Store(postOnce(t, rt, fmt.Sprintf("https://127.0.0.1:%d/%d", port, sent.Add(1))), true)
			}
		})
	}
	clients.Wait()
	for _, reused := range []string{"HTTP/1.1 3", "HTTP/2.0 3"} {
		if _, seen := answers.Load(reused); !seen {
			t.Errorf("no connection has served %s", reused)
		}
	}
	if t.Failed() {
		return
	}
	poll.For(t, func() string {
		text, err := os.ReadFile(log)
		testenv.Check(t, err)
		for i := range sent.Load() {
			if n := strings.Count(string(text), fmt.Sprintf("POST /%d ", i+1)); n != 1 {
				return fmt.Sprintf("request %d has arrived %d times", i+1, n)
			}
		}
		return ""
	})
}

func TestGetIsNotResentUnderRepeatNone(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var executed atomic.Int32
		store := single(t)
		testenv.Check(t, store.SetTargets([]lease.Rule{{Name: "*", Repeat: lease.RepeatNone}}))
		rt := newTransport(t, leasehttp.Config{Store: store, Base: newPipes(t, func(http.ResponseWriter, *http.Request) {
			if executed.Add(1) == 2 {
				panic(http.ErrAbortHandler)
			}
		})})
		get(t, rt, page)
		if _, _, err := get(t, rt, page); err == nil || executed.Load() != 2 {
			t.Errorf("got %v after %d requests, want an error after 2", err, executed.Load())
		}
	})
}
