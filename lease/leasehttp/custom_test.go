package leasehttp_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"go.opentelemetry.io/otel/attribute"
	sdktrace "go.opentelemetry.io/otel/sdk/trace"
	"go.opentelemetry.io/otel/sdk/trace/tracetest"

	"github.com/proxyfleet/fleet/internal/testbed/mocknet"
	"github.com/proxyfleet/fleet/internal/testbed/testenv"
	"github.com/proxyfleet/fleet/lease"
	"github.com/proxyfleet/fleet/lease/leasehttp"
)

const storeDelay = 50 * time.Millisecond

// slowStore is a store whose calls take time. A report takes longest, so that a release could overtake it.
type slowStore struct {
	*watched
	released sync.Map
	t        *testing.T
}

func (s *slowStore) Acquire(ctx context.Context, r lease.Request) (lease.Grant, error) {
	time.Sleep(storeDelay)
	return s.watched.Acquire(ctx, r)
}

func (s *slowStore) Report(ctx context.Context, id string, r lease.Report) error {
	time.Sleep(2 * storeDelay)
	if _, late := s.released.Load(id); late && r.Outcome == lease.OK {
		s.t.Error("a release has overtaken the report on its lease")
	}
	return s.watched.Report(ctx, id, r)
}

func (s *slowStore) Release(ctx context.Context, id string) error {
	time.Sleep(storeDelay)
	s.released.Store(id, true)
	return s.watched.Release(ctx, id)
}

func TestPageWaitsOnlyForTheGrantOfASlowStore(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store := &slowStore{watched: single(t), t: t}
		rt := newTransport(t, leasehttp.Config{Store: store, Base: newPipes(t, func(http.ResponseWriter, *http.Request) {}), Wait: time.Minute})
		for i := range 10 {
			began := time.Now()
			_, _, err := get(t, rt, page)
			testenv.Check(t, err)
			if took := time.Since(began); i > 0 && took != storeDelay {
				t.Errorf("page %d has taken %v, want %v", i, took, storeDelay)
			}
		}
		rt.Close()
		store.empty(t)
		if reports := store.said(); len(reports) != 10 {
			t.Errorf("got the reports %v, want 10", reports)
		}
	})
}

func TestRequestWithoutAWaitFollowsTheReleaseOfASlowStore(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store := &slowStore{watched: newStore(t, nil), t: t}
		endpoint := lease.Endpoint{Name: "a", Scheme: "http", Host: "192.0.2.7", Port: 3128}
		store.Set(lease.Candidate{Key: "default/a", Endpoint: endpoint, MaxLeases: 1, Healthy: true})
		rt := newTransport(t, leasehttp.Config{Store: store, Base: newPipes(t, func(http.ResponseWriter, *http.Request) {}), Wait: -1})
		defer rt.Close()
		for range 5 {
			_, _, err := get(t, rt, page)
			testenv.Check(t, err)
		}
	})
}

type roundTripFunc func(*http.Request) (*http.Response, error)

func (f roundTripFunc) RoundTrip(r *http.Request) (*http.Response, error) { return f(r) }

func TestTransportThatBypassesTheProxyGetsOneRequest(t *testing.T) {
	for _, failure := range []error{nil, io.ErrUnexpectedEOF} {
		synctest.Test(t, func(t *testing.T) {
			var direct atomic.Int32
			store := single(t)
			rt := newTransport(t, leasehttp.Config{Store: store, TLSTransport: func(lease.Endpoint, mocknet.DialFunc) (http.RoundTripper, error) {
				return roundTripFunc(func(*http.Request) (*http.Response, error) {
					direct.Add(1)
					time.Sleep(time.Millisecond)
					return &http.Response{StatusCode: http.StatusOK, Body: http.NoBody}, failure
				}), nil
			}})
			var requests sync.WaitGroup
			for range 8 {
				requests.Go(func() {
					_, _, err := get(t, rt, "https://example.com/")
					if e, ok := errors.AsType[*leasehttp.Error](err); !ok || e.By != leasehttp.Client {
						t.Errorf("got %v, want a failure of the client", err)
					}
				})
			}
			requests.Wait()
			store.empty(t)
			if direct.Load() != 1 {
				t.Errorf("%d requests have ended with %v without a proxy, want 1", direct.Load(), failure)
			}
		})
	}
}

func TestTransportThatDialsIsNotHeldBack(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		base := newPipes(t, mocknet.InMemory(t).Front(func(http.ResponseWriter, *http.Request) { time.Sleep(time.Second) }, nil))
		plain := func(_ lease.Endpoint, dial mocknet.DialFunc) (http.RoundTripper, error) {
			return &http.Transport{DialTLSContext: dial}, nil
		}
		rt := newTransport(t, leasehttp.Config{Store: single(t), Base: base, TLSTransport: plain})
		defer rt.Close()
		malformed, _ := http.NewRequestWithContext(t.Context(), http.MethodGet, "https://example.com/", nil)
		malformed.Header.Set("Referer", "\n")
		send(t, rt, malformed)
		began := time.Now()
		var requests sync.WaitGroup
		for range 8 {
			requests.Go(func() {
				if _, _, err := get(t, rt, "https://example.com/"); err != nil || time.Since(began) > time.Second {
					t.Errorf("got %v after %v, want a page after a second", err, time.Since(began))
				}
			})
		}
		requests.Wait()
	})
}

// blockedSession returns how many block pages a session gets, when its proxy is blocked after each ten pages, three times.
func blockedSession(t *testing.T, matcher bool, proxies int, cookie string) (captchas int) {
	synctest.Test(t, func(t *testing.T) {
		var blocked sync.Map
		var sent atomic.Int32
		network, store := mocknet.InMemory(t), newStore(t, nil)
		for i := range proxies {
			host := fmt.Sprint("192.0.2.", i)
			store.set(host, lease.Endpoint{Namespace: "default", Name: host, Scheme: "http", Host: host, Port: 3128})
			network.Serve(network.Listen(host+":3128"), func(w http.ResponseWriter, _ *http.Request) {
				time.Sleep(200 * time.Millisecond)
				if _, is := blocked.Load("default/" + host); is {
					sent.Add(1)
					io.WriteString(w, "captcha")
				}
			})
		}
		if matcher {
			testenv.Check(t, store.SetTargets([]lease.Rule{{Name: "*", Blocked: lease.Signs{Text: "captcha"}}}))
		}
		rt := newTransport(t, leasehttp.Config{Store: store, Base: &http.Transport{DialContext: network.DialOwn}, Wait: time.Minute})
		var others sync.WaitGroup
		var ended atomic.Bool
		others.Go(func() { // a login stays on its proxy unless other pages show that the site is up
			for i := 0; cookie != "" && !ended.Load(); i++ {
				resp, body, _ := get(t, rt, fmt.Sprint(page, "other/", i))
				if body == "captcha" {
					leasehttp.ReportBlocked(resp)
				}
				time.Sleep(time.Second)
			}
		})
		for i, pages := 0, 0; pages < 35 && i < 500; i++ {
			r, _ := http.NewRequestWithContext(leasehttp.WithSession(t.Context(), "me"), http.MethodGet, fmt.Sprint(page, i), nil)
			if cookie != "" {
				r.Header.Set("Cookie", cookie)
			}
			resp, body, err := send(t, rt, r)
			switch {
			case err != nil && proxies == 1 && i < 15:
				t.Errorf("the only proxy is not used: %v", err)
			case err != nil:
			case body == "captcha":
				testenv.Check(t, leasehttp.ReportBlocked(resp))
			default:
				pages++
				if pages%10 == 0 {
					blocked.Store(leasehttp.Served(resp), true)
				}
			}
		}
		captchas = int(sent.Load())
		ended.Store(true)
		others.Wait()
		rt.Close()
		time.Sleep(time.Minute)
	})
	return captchas
}

func TestReportMovesASessionAsSoonAsAMatcher(t *testing.T) {
	testenv.Simulation(t)
	matched, reported := blockedSession(t, true, 5, ""), blockedSession(t, false, 5, "")
	if reported > matched {
		t.Errorf("%d block pages with reports, and %d with a matcher", reported, matched)
	}
	if withLogin := blockedSession(t, false, 5, "login=1"); withLogin <= reported {
		t.Errorf("a login has moved after each of %d block pages, although a matcher waits for comparisons", withLogin)
	}
	blockedSession(t, false, 1, "")
}

func TestSessionNameOfAnyLength(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		memory := single(t)
		memory.set("paris", lease.Endpoint{Name: "paris", Scheme: "http", Host: "192.0.2.8", Port: 3128})
		for _, store := range []lease.Store{memory, serveAPI(t, memory)} {
			for _, long := range []string{strings.Repeat("x", 1000), strings.Repeat("\xff", 100)} {
				var got []string
				for _, name := range []string{"a", "a", "b", "b"} {
					grant, err := store.Acquire(t.Context(), lease.Request{Session: long + name})
					testenv.Check(t, err)
					got = append(got, grant.Leases[0].Proxy.Name)
				}
				if got[0] != got[1] || got[1] == got[2] || got[2] != got[3] {
					t.Errorf("%T: the sessions a, a, b and b got %v", store, got)
				}
			}
		}
	})
}

func TestSpanOfAnAttemptHasTheStatus(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		spans := tracetest.NewSpanRecorder()
		tracing := sdktrace.NewTracerProvider(sdktrace.WithSpanProcessor(spans))
		rt := newTransport(t, leasehttp.Config{Store: single(t), Base: newPipes(t, http.NotFound), TracerProvider: tracing})
		defer rt.Close()
		get(t, rt, page)
		found := slices.ContainsFunc(spans.Ended(), func(s sdktrace.ReadOnlySpan) bool {
			return s.Name() == "leasehttp.attempt" && slices.Contains(s.Attributes(), attribute.Int("http.response.status_code", http.StatusNotFound))
		})
		if !found {
			t.Error("no span of an attempt has the status 404")
		}
	})
}
