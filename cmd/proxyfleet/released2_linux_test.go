package main

import (
	"encoding/json"
	"errors"
	"net"
	"net/http"
	"os"
	"slices"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"

	"github.com/proxyfleet/fleet/discovery/client"
	"github.com/proxyfleet/fleet/internal/testbed/poll"
	"github.com/proxyfleet/fleet/internal/testbed/testenv"
	"github.com/proxyfleet/fleet/internal/testbed/valkeytest"
	testworld "github.com/proxyfleet/fleet/internal/testbed/world"
	"github.com/proxyfleet/fleet/lease"
)

const (
	// secondRelease is what release 0.2.0 wrote from the documents and lists beside it. valkey.json has the commands that restore
	// its keys. All leases and cooldowns last until 2034 or longer.
	secondRelease = "testdata/released-0.2.0/"
	// secondReleaseSite is where its probes go. Addresses are fixed, because names and hashes depend on them.
	secondReleaseSite = "127.0.0.1:19430"
)

// stored is what the release answered before it ended.
type stored struct {
	Proxies []client.Proxy
	Leases  []struct {
		Client      string // the name of its token, if any
		Request     lease.Request
		ID, URL     string
		Incarnation string // since 0.3.0
		Fallback    bool   // since 0.4.0
	}
	Released  []string
	Sessions  []struct{ Client, Name, Proxy string }
	Bans      []lease.Request
	Cooldowns []storedCooldown
}

type storedCooldown struct {
	Proxy, Target, State, Result string
	Since, Until                 time.Time
	InARow                       int
	Exit                         string // since 0.3.0
}

// TestDataOfSecondRelease checks that data of 0.2.0 keeps its instances, names, leases, sessions and cooldowns.
func TestDataOfSecondRelease(t *testing.T) {
	t.Parallel()
	w := testworld.New(t)
	for host, scheme := range map[string]string{"127.62.0.1": "http", "127.62.0.2": "http", "127.62.0.3": "http", "127.62.0.4": "socks5h"} {
		w.StartProxy(testworld.ProxyConfig{Scheme: scheme, Address: host + ":19428"})
	}
	serveAt(t, secondReleaseSite, func(http.ResponseWriter, *http.Request) {})

	t.Run("file", func(t *testing.T) { readStored[stored](t, secondRelease+"in-file.json").check(t) })
	t.Run("engine", func(t *testing.T) {
		readStored[stored](t, secondRelease+"in-engine.json").check(t, "--leases", restoreEngine(t, secondRelease))
	})
}

// serveAt serves a fixed address until the end of the test.
func serveAt(t *testing.T, address string, handler http.HandlerFunc) {
	t.Helper()
	listener, err := net.Listen("tcp", address)
	testenv.Check(t, err)
	t.Cleanup(func() { _ = listener.Close() })
	go http.Serve(listener, handler)
}

// restoreEngine starts an engine with the keys of a release, and returns its URL.
func restoreEngine(t *testing.T, release string) string {
	t.Helper()
	engine := valkeytest.Start(t, valkeytest.Redis)
	for _, words := range readStored[[][][]byte](t, release+"valkey.json") {
		var command []string
		for _, word := range words {
			command = append(command, string(word))
		}
		engine.Do(command...)
	}
	return "valkey://127.0.0.1:" + engine.Port + "/case?" + valkeytest.LongTerm
}

func readStored[T any](t *testing.T, path string) (value T) {
	t.Helper()
	text, err := os.ReadFile(path)
	testenv.Check(t, errors.Join(err, json.Unmarshal(text, &value)))
	return value
}

func (was stored) check(t *testing.T, flags ...string) {
	p := newPlace(t)
	testenv.Check(t, os.CopyFS(p.dir, os.DirFS(secondRelease)))
	incarnations := p.incarnations()
	s := p.start(append(flags, "--proxies", p.path("bought.csv"), "--proxies", p.path("bought.txt"),
		"--proxies-probe-url", "http://"+secondReleaseSite+"/", "--gateway-listen", "off",
		"--cooldown-window", "87600h", "--max-cooldown", "87600h", "--max-lease-ttl", "87600h")...)
	s.awaitGoneOn(len(was.Proxies))
	if diff := cmp.Diff(incarnations, p.incarnations()); diff != "" {
		t.Errorf("listeners are others than before (-before +after):\n%s", diff)
	}
	was.checkProxies(t, s.list())
	was.checkCooldowns(t, s.client)
	was.checkLeases(t, func(string) *client.Client { return s.client })
}

// awaitGoneOn waits until the server is ready, and has found each proxy as it was declared. Unprobed ones may be in any phase.
func (s *server) awaitGoneOn(count int, unprobed ...string) {
	s.t.Helper()
	poll.Until(s.t, "the server is ready", func() bool {
		_, err := testworld.Get(s.t.Context(), http.DefaultClient, s.url+"/readyz")
		return err == nil
	})
	began := time.Now()
	poll.For(s.t, func() string { return s.notGoneOn(began, count, unprobed...) })
}

func (was stored) checkProxies(t *testing.T, now map[string]client.Proxy) {
	for _, want := range was.Proxies {
		p := now[want.Name]
		got := client.Proxy{Name: p.Name, UID: p.UID, InstanceID: p.InstanceID, Host: p.Host, Port: p.Port, Attributes: p.Attributes}
		if p.InstanceID != "" { // a new default of lists is a new generation of their entries
			got.Generation = p.Generation
		}
		if diff := cmp.Diff(want, got, cmpopts.EquateEmpty()); diff != "" {
			t.Errorf("%s has changed (-before +after):\n%s", want.Name, diff)
		}
	}
}

func (was stored) checkCooldowns(t *testing.T, api *client.Client) {
	list, err := api.ListCooldowns(t.Context(), lease.CooldownFilter{})
	testenv.Check(t, err)
	var got []storedCooldown
	for _, c := range list.Cooldowns {
		if was.Cooldowns[0].Exit == "" {
			c.Exit = ""
		}
		got = append(got, storedCooldown{c.Proxy, c.Target, c.State, c.Result, c.Since, c.Until, c.InARow, c.Exit})
	}
	slack := 10*time.Minute + max(0, time.Until(was.Cooldowns[0].Since)) // on a clock behind the writer's, a cooldown is cut to its length
	if diff := cmp.Diff(was.Cooldowns, got, cmpopts.EquateApproxTime(slack)); diff != "" {
		t.Errorf("the cooldowns have changed (-before +after):\n%s", diff)
	}
	for _, r := range was.Bans {
		if _, err := api.Acquire(t.Context(), r); !errors.As(err, new(*lease.NoMatch)) {
			t.Errorf("%+v: got %v, want a refusal", r, err)
		}
	}
}

func (was stored) checkLeases(t *testing.T, as func(name string) *client.Client) {
	for _, want := range was.Leases {
		api := as(want.Client)
		if g, err := api.Acquire(t.Context(), want.Request); err != nil || g.Leases[0].ID != want.ID || g.Leases[0].Fallback != want.Fallback {
			t.Errorf("%s does not get its lease again: %v, %v", want.Request.ID, g, err)
		}
		if l, err := api.Renew(t.Context(), want.ID, 0); err != nil || l.Proxy.RevealURL().String() != want.URL ||
			want.Incarnation != "" && l.Incarnation != want.Incarnation {
			t.Errorf("the lease of %s is lost, or has another URL or incarnation: %v", want.Request.ID, err)
		}
	}
	for _, id := range was.Released {
		if _, err := as(was.Leases[0].Client).Renew(t.Context(), id, 0); !errors.Is(err, lease.ErrUnknown) {
			t.Errorf("a released lease is back: %v", err)
		}
	}
	for _, want := range slices.Backward(was.Sessions) { // in the same order, the policy alone would choose the same proxies
		if g, err := as(want.Client).Acquire(t.Context(), lease.Request{Session: want.Name}); err != nil || g.Leases[0].Proxy.Name != want.Proxy {
			t.Errorf("the session %s has left %s: %v, %v", want.Name, want.Proxy, g, err)
		}
	}
}
