package library

import (
	"context"
	"encoding/json"
	"errors"
	"maps"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/proxyfleet/fleet"
	"github.com/proxyfleet/fleet/health"
	"github.com/proxyfleet/fleet/internal/testbed/testenv"
	"github.com/proxyfleet/fleet/lease"
	"github.com/proxyfleet/fleet/proxy"
)

// mapJournal cannot save the host "full.test".
type mapJournal map[proxy.Key]proxy.Record

func (j mapJournal) Save(r proxy.Record) error {
	if r.Spec.Endpoint.Host == "full.test" {
		return errors.New("the disk is full")
	}
	r.Proxy = *r.Clone()
	j[r.Key] = r
	return nil
}

func (j mapJournal) Remove(k proxy.Key) error {
	delete(j, k)
	return nil
}

// start runs a fleet on the journal. offers checks the host and password of each proxy that it leases.
func (j mapJournal) start(t *testing.T) (store *proxy.Memory, offers func(want ...string)) {
	store = proxy.NewMemory(proxy.MemoryConfig{Fleet: "crawl", Journal: j, Records: slices.Collect(maps.Values(j))})
	prober := health.ProberFunc(func(context.Context, health.Target) health.Result { return health.Result{OK: true} })
	f, err := fleet.New(fleet.Config{Fleet: "crawl", Store: store, Prober: prober})
	testenv.Check(t, err)
	stopped := make(chan error)
	go func() { stopped <- f.Run(t.Context()) }()
	t.Cleanup(func() { testenv.Check(t, <-stopped) })
	synctest.Wait()

	return store, func(want ...string) {
		t.Helper()
		time.Sleep(10 * time.Second)
		seen := map[string]bool{}
		for range 10 {
			grant, err := f.Leases().Acquire(t.Context(), lease.Request{Spread: true})
			testenv.Check(t, err)
			p := grant.Leases[0].Proxy
			seen[p.Host+" "+p.Password.Reveal()] = true
		}
		if got := slices.Sorted(maps.Keys(seen)); !slices.Equal(got, want) {
			t.Errorf("leased %q, want %q", got, want)
		}
	}
}

func TestDeclareReplacesTheList(t *testing.T) {
	journal := mapJournal{}
	synctest.Test(t, func(t *testing.T) {
		store, offers := journal.start(t)
		own := fleet.Spec{Mode: proxy.External, Endpoint: &proxy.Endpoint{Scheme: proxy.HTTP, Host: "own.test", Port: 1}, MaxLeases: 100}
		_, err := store.Put(t.Context(), fleet.Key{Namespace: "default", Name: "own"}, proxy.Declaration{Spec: own}, "test")
		testenv.Check(t, err)

		testenv.Check(t, fleet.Declare(t.Context(), store, "http://me:sesame1@a.test:1", "", "# comment", "b.test:1", "b.test:1"))
		offers("a.test sesame1", "b.test ", "own.test ")
		testenv.Check(t, fleet.Declare(t.Context(), store, "http://me:sesame2@a.test:1", "c.test:1:me:sesame3"))
		offers("a.test sesame2", "c.test sesame3", "own.test ")
	})

	stored, err := json.Marshal(slices.Collect(maps.Values(journal)))
	testenv.Check(t, err)
	if strings.Contains(string(stored), "sesame") {
		t.Errorf("the journal has a password: %s", stored)
	}

	synctest.Test(t, func(t *testing.T) {
		time.Sleep(time.Hour)
		store, offers := journal.start(t)
		testenv.Check(t, fleet.Declare(t.Context(), store, "c.test:1:me:sesame3"))
		offers("c.test sesame3", "own.test ")
	})
}

func TestFailedDeclareChangesNothing(t *testing.T) {
	const good = "a.test:1:me:sesame2\nc.test:1\n"
	for list, want := range map[string]string{
		"":                                     "no proxy",
		good + "http://me:sesame@d.test:99999": "line 3",
		good + "sesame":                        "line 3",
		good + "socks4://d.test:1":             "line 3",
		good + "d.test:1:me-{session}:sesame":  "line 3",
		good + "full.test:1:me:sesame":         "disk",
	} {
		synctest.Test(t, func(t *testing.T) {
			store, offers := mapJournal{}.start(t)
			testenv.Check(t, fleet.Declare(t.Context(), store, "a.test:1:me:sesame1", "b.test:1"))

			err := fleet.Declare(t.Context(), store, slices.Collect(strings.Lines(list))...)
			if err == nil || !strings.Contains(err.Error(), want) {
				t.Fatalf("%q: got %v, want an error with %q", list, err, want)
			}
			if strings.Contains(err.Error(), "sesame") {
				t.Errorf("the error has a password: %v", err)
			}
			offers("a.test sesame1", "b.test ")
		})
	}
}
