package health_test

import (
	"context"
	"crypto/tls"
	"io"
	"net"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/proxyfleet/fleet/health"
)

const exitURL = "https://exit.example/"

func TestProberReadsOnlyAnAddress(t *testing.T) {
	for rest, want := range map[string]string{
		"\r\n192.0.2.7\n": "192.0.2.7",
		"Transfer-Encoding: chunked\r\n\r\n5\r\n2001:\r\n6\r\ndb8::1\r\n0\r\n\r\n": "2001:db8::1",
		"Content-Length: 10\r\n\r\n192.0.2.7":                                      "",
		"\r\n" + strings.Repeat(" ", 247) + "192.0.2.77":                           "",
		"\r\n<b>192.0.2.7</b>":                                                     "",
		"\r\n2001:db8::1%password":                                                 "",
		"\r\n0.0.0.0":                                                              "",
	} {
		one := through(t, "http", speakThenClose(t, "HTTP/1.1 200 OK\r\n"+rest), "http://exit.example/")
		one.ExitURL, one.ExpectedStatus = one.URL, []int{http.StatusOK}
		if r := (health.HTTPProber{}).Probe(t.Context(), one); !r.OK || r.Exit != want {
			t.Errorf("%q: got %+v, want the exit %q", rest, r, want)
		}
	}
}

func TestProberReadsTheExitThroughTunnels(t *testing.T) {
	site := startServer(t, true, http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { _, _ = io.WriteString(w, "192.0.2.7") }))
	for scheme, address := range map[string]string{"https": forwardProxy(t, true, "", ""), "socks5": socksProxy{}.start(t)} {
		one := through(t, scheme, address, site.URL)
		one.ExitURL, one.ExpectedStatus = one.URL, []int{http.StatusOK}
		if r := (health.HTTPProber{}).Probe(t.Context(), one); r.Exit != "192.0.2.7" {
			t.Errorf("%s: got %+v", scheme, r)
		}
	}
}

// observing runs an engine with one healthy target. The fake answers the requests for its exit.
func observing(t *testing.T, first health.Result) (*health.Engine, *fake, health.Target) {
	t.Helper()
	exits := newFake(t)
	exits.answer(first)
	exits.slow(key, 5*time.Second)
	e := run(t, health.Config{Prober: health.ProberFunc(func(ctx context.Context, target health.Target) health.Result {
		if target.URL != exitURL {
			return ok(0)
		}
		if target.TLS != nil {
			t.Error("the exit URL has the TLS settings of another host")
		}
		return exits.Probe(ctx, target)
	})})
	one := target(key)
	one.Interval, one.ExitURL, one.SeedExit, one.TLS = time.Minute, exitURL, "192.0.2.99", &tls.Config{ServerName: "target.example"}
	set(t, e, one)
	return e, exits, one
}

func seenAs(address string) health.Result {
	return health.Result{OK: true, Exit: address}
}

func TestExitIsObservedBeforeTheVerdictAndHourly(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		e, exits, one := observing(t, seenAs("::ffff:192.0.2.7"))
		after := func(d time.Duration, verdict health.Verdict, exit string, requests int, event bool) {
			t.Helper()
			time.Sleep(d)
			events := drain(e)
			if s := snapshot(t, e, key); s.Verdict != verdict || s.Exit != exit || len(exits.started(key)) != requests || len(events) > 0 != event {
				t.Fatalf("got %+v after %d requests, and the events %v", s, len(exits.started(key)), events)
			}
		}
		after(time.Second, health.Unknown, "192.0.2.99", 1, false)
		after(59*time.Minute, health.Healthy, "192.0.2.7", 1, true)
		after(time.Hour, health.Healthy, "192.0.2.7", 2, false)
		exits.answer(bad(health.PartyStatus))
		after(5*time.Minute, health.Healthy, "192.0.2.7", 3, false)
		exits.answer(seenAs("2001:db8::7"))
		after(5*time.Minute, health.Healthy, "2001:db8::/64", 4, true)
		one.ExitURL = ""
		set(t, e, one)
		after(2*time.Hour, health.Healthy, "", 4, false)
	})
}

func TestSuccessorInheritsNoExit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		e, exits, one := observing(t, seenAs("192.0.2.7"))
		time.Sleep(30 * time.Second)
		exits.answer(ok(0))
		one.Incarnation = "second"
		set(t, e, one)
		time.Sleep(30 * time.Second)
		if s, _ := e.Snapshot(key, "second"); s.Exit != "" || s.Verdict != health.Healthy || len(exits.started(key)) != 2 {
			t.Errorf("got %+v after %d requests", s, len(exits.started(key)))
		}
	})
}

func TestOwnIPv6AddressIsAnExit(t *testing.T) {
	l, err := net.Listen("tcp", "[::1]:0")
	if err != nil {
		t.Skip("this host has no IPv6:", err)
	}
	defer l.Close()
	synctest.Test(t, func(t *testing.T) {
		e, _, _ := observing(t, seenAs("::1"))
		time.Sleep(time.Minute)
		if got := snapshot(t, e, key).Exit; got != "::1" {
			t.Errorf("the exit is %q", got)
		}
	})
}

func TestExitOfANamedProxyIsConstantOnlyIfItRepeats(t *testing.T) {
	for exits, want := range map[string]bool{"111": true, "112": false, "121": false, "1x1": false} {
		synctest.Test(t, func(t *testing.T) {
			asked := 0
			e := run(t, health.Config{Prober: health.ProberFunc(func(_ context.Context, target health.Target) health.Result {
				if target.URL != exitURL {
					return ok(0)
				}
				asked++
				return seenAs("192.0.2." + exits[asked-1:asked])
			})})
			one := target(key)
			one.Host = "proxy.test"
			one.ExitURL = exitURL
			set(t, e, one)
			time.Sleep(time.Minute)
			if s, _ := e.Snapshot(key, one.Incarnation); s.ConstantExit != want || s.Exit != "192.0.2.1" {
				t.Errorf("exits %s: got %+v", exits, s)
			}
		})
	}
}
