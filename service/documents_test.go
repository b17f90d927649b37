package service_test

import (
	"errors"
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"

	"github.com/proxyfleet/fleet/lease"
	"github.com/proxyfleet/fleet/manifest"
	"github.com/proxyfleet/fleet/provider"
	"github.com/proxyfleet/fleet/proxy"
	"github.com/proxyfleet/fleet/service"
)

const header = "apiVersion: crawl.example.com/v1alpha1\nkind: FleetConfiguration\n"

func write(t *testing.T, path, text string) string {
	t.Helper()
	check(t, os.WriteFile(path, []byte(text), 0o600))
	return path
}

// listConfig returns the configuration of a fleet in memory, whose list has one healthy proxy.
func listConfig(t *testing.T) (_ service.Config, list string) {
	list = write(t, filepath.Join(t.TempDir(), "proxies.txt"), "192.0.2.1:3128:anna:sesame\n")
	return service.Config{Documents: service.Lists(list), Health: newConfig(t, nil).Health}, list
}

func TestListIsFollowed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, list := listConfig(t)
		s, err := service.Start(t.Context(), c)
		check(t, err)
		defer s.Close()
		for _, edit := range []string{"192.0.2.2:3128:anna:sesame\n", ""} { // the second is refused
			write(t, list, edit)
			time.Sleep(time.Minute)
			g, err := s.Leases().Acquire(t.Context(), lease.Request{})
			check(t, err)
			if p := g.Leases[0].Proxy; p.Host != "192.0.2.2" || p.Password.Reveal() != "sesame" {
				t.Errorf("after %q the lease is on %+v", edit, p)
			}
		}
		check(t, s.Close())
		if _, err := s.Leases().Acquire(t.Context(), lease.Request{}); !errors.Is(err, lease.ErrNotReady) {
			t.Errorf("after Close: %v, want %v", err, lease.ErrNotReady)
		}
	})
}

func TestLeasesWaitForTheStart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, _ := listConfig(t)
		s, began := open(t, c), time.Now()
		time.AfterFunc(10*time.Second, func() { _ = s.Run(t.Context()) })
		if _, err := s.Leases().Acquire(t.Context(), lease.Request{Wait: time.Second}); !errors.Is(err, lease.ErrNotReady) || time.Since(began) != time.Second {
			t.Errorf("before the start: %v after %v", err, time.Since(began))
		}
		_, err := s.Leases().Acquire(t.Context(), lease.Request{Wait: time.Minute})
		check(t, err)
		t.Cleanup(synctest.Wait) // for Run, before Close
	})
}

func TestTargetsAreFollowed(t *testing.T) {
	for _, store := range []proxy.Store{nil, proxy.NewMemory(proxy.MemoryConfig{})} {
		synctest.Test(t, func(t *testing.T) {
			file := write(t, filepath.Join(t.TempDir(), "fleet.yaml"), header)
			c := service.Config{Fleet: "test", Store: store, Lease: lease.Config{Targets: []lease.Rule{{Name: "own"}}}}
			c.Documents.Sources.Files = []string{file}
			s, err := service.Start(t.Context(), c)
			check(t, err)
			defer s.Close()
			for _, step := range []struct {
				targets string
				want    int
			}{{"[{name: a}, {name: b}]", 2}, {"[{name: a, rate: -1}]", 2}, {"[]", 0}} {
				write(t, file, header+"targets: "+step.targets+"\n")
				time.Sleep(3 * time.Second)
				if got := s.Fleet().Leases().Targets(); len(got) != step.want+1 || len(s.Configuration().Targets) != step.want {
					t.Errorf("%T: after %s the rules are %v, of %+v", store, step.targets, got, s.Configuration())
				}
			}
		})
	}
}

func TestConflictsWithDocuments(t *testing.T) {
	file := write(t, filepath.Join(t.TempDir(), "fleet.yaml"), header+"fleetID: test\nhealthCheck: {url: 'http://probe.test/'}\n")
	listed, _ := listConfig(t)
	listed.Documents.Sources.Files = []string{file}
	for field, c := range map[string]service.Config{
		"Fleet":       {Fleet: "other"},
		"HealthCheck": {HealthCheck: proxy.HealthCheck{FailureThreshold: 2}},
		"StateFile":   {Providers: []provider.Config{{Name: "lab"}}},
		"Secrets":     {Secrets: manifest.NewSecrets()},
		"Documents":   {Fleet: "test", Store: proxy.NewMemory(proxy.MemoryConfig{})},
	} {
		c.Documents = listed.Documents
		_, err := service.New(c)
		if e, ok := errors.AsType[*proxy.FieldError](err); !ok || e.Field != field {
			t.Errorf("got %v, want an error about %s", err, field)
		}
	}
}
