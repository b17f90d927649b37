package reconcile

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/proxyfleet/fleet/health"
	"github.com/proxyfleet/fleet/provider"
	"github.com/proxyfleet/fleet/proxy"
)

// named returns the record under another name.
func named(name string, p *proxy.Proxy) *proxy.Proxy {
	p.Name, p.UID = name, "uid-"+name
	return p
}

// many returns n records, each by make.
func many(n int, make func() *proxy.Proxy) (records []*proxy.Proxy) {
	for i := range n {
		records = append(records, named(fmt.Sprintf("p%02d", i), make()))
	}
	return records
}

// TestRollout checks when a proxy may be replaced, given the provider's other proxies.
func TestRollout(t *testing.T) {
	serving := func() *proxy.Proxy { return ready(time.Hour) }
	out := func() *proxy.Proxy { return retiring(time.Minute) }
	join := func(lists ...[]*proxy.Proxy) (records []*proxy.Proxy) {
		for _, l := range lists {
			for _, p := range l {
				records = append(records, named(fmt.Sprintf("p%02d", len(records)), p))
			}
		}
		return records
	}
	tests := []struct {
		name   string
		others []*proxy.Proxy
		out    int // what keeps it from its turn: so many of as many that may be
	}{
		{"alone", nil, 0},
		{"none is out", many(8, serving), 0},
		{"one of nine is out", join(many(7, serving), many(1, out)), 1},
		{"one of ten is out", join(many(8, serving), many(1, out)), 0},
		{"two of ten are out", join(many(7, serving), many(2, out)), 2},
		{"two of fourteen are out", join(many(11, serving), many(2, out)), 2},
		{"two of fifteen are out", join(many(12, serving), many(2, out)), 0},
		{"a successor is not Ready yet", join(many(7, serving), many(1, func() *proxy.Proxy {
			return running(time.Minute, func(p *proxy.Proxy) { p.Status.Instance.Retiring = "i-0" })
		})), 1},
		{"one is out that wants the same, and has nothing", join(many(7, serving), many(1, func() *proxy.Proxy {
			return retiring(time.Minute, proven)
		})), 1},
		{"one of another provider is out", join(many(7, serving), many(1, func() *proxy.Proxy {
			return retiring(time.Minute, otherProvider, func(p *proxy.Proxy) { p.Status.Instance.Provider = "other" })
		})), 0},
		{"one is out that moves to another provider", join(many(7, serving), many(1, func() *proxy.Proxy {
			return retiring(time.Minute, otherProvider)
		})), 1},
		{"those of another provider do not count", join(many(7, serving), many(1, out), many(10, func() *proxy.Proxy {
			return ready(time.Hour, otherProvider, func(p *proxy.Proxy) { p.Status.Instance.Provider = "other" })
		})), 1},
		{"External ones do not count", join(many(7, serving), many(1, out), many(10, func() *proxy.Proxy {
			return outside(time.Minute)
		})), 1},
		{"one is out that is being deleted", join(many(7, serving), many(1, func() *proxy.Proxy {
			return retiring(time.Minute, deleting)
		})), 0},
		{"those that are being deleted do not count", join(many(7, serving), many(1, out), many(10, func() *proxy.Proxy {
			return ready(time.Hour, deleting)
		})), 1},
	}
	for _, test := range tests {
		for name, record := range map[string]*proxy.Proxy{"Ready": ready(time.Minute, otherPort), "Probing": running(time.Minute, otherPort)} {
			t.Run(test.name+", "+name, func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					w := newWorld(t, append([]*proxy.Proxy{record}, test.others...)...)
					has(there(provider.Running, "i-1"))(w)
					res, err := w.reconcile()
					if err != nil {
						t.Fatal(err)
					}
					want, after := record.Status.Clone(), 5*time.Second
					calls := []string{"get cloud/a", "status " + name + " Created"}
					if test.out == 0 {
						want.Instance.Retiring, after = "i-1", time.Second
						becomes(&want, proxy.Replacing, proxy.False, ReasonReplacing, "")
						calls[1] = "status Replacing Replacing"
					} else {
						is(&want, t0, proxy.Provisioned, proxy.True, ReasonCreated, fmt.Sprintf(
							`…%d…%d…"cloud"…`, test.out, test.out))
						if name == "Ready" {
							calls = calls[1:] // there may be thousands in the queue
						}
					}
					if diff := cmp.Diff(calls, w.journal.Take()); diff != "" {
						t.Errorf("calls (-want +got):\n%s", diff)
					}
					if diff := diffStatus(want, w.record(t).Status); diff != "" {
						t.Errorf("status (-want +got):\n%s", diff)
					}
					if res.After != after {
						t.Errorf("looks again after %v, want %v", res.After, after)
					}
				})
			})
		}
	}
}

// TestRolloutWaiting: probes still decide the health of a proxy that waits for its replacement.
func TestRolloutWaiting(t *testing.T) {
	w := newWorld(t, ready(time.Minute, otherPort), named("out", retiring(time.Minute)))
	judged(health.Snapshot{Verdict: health.Unhealthy, Reported: health.Result{Party: health.PartyDial, Message: "refused"}})(w)
	if _, err := w.reconcile(); err != nil {
		t.Fatal(err)
	}
	if s := w.record(t).Status; s.Phase != proxy.Unhealthy {
		t.Errorf("phase %s, want Unhealthy", s.Phase)
	}
}

// TestRolloutNotice: the message of waiting proxies changes at most once a minute, because each change is a status write.
func TestRolloutNotice(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, log := newWorld(t, ready(time.Minute, otherPort), named("a", retiring(time.Minute)), named("b", ready(time.Hour))), &eventLog{}
		w.reconciler.Logger = slog.New(log)
		told := func() string {
			t.Helper()
			if _, err := w.reconcile(); err != nil {
				t.Fatal(err)
			}
			c, _ := w.record(t).Status.Condition(proxy.Provisioned)
			return c.Message
		}
		first := told()
		b, err := w.store.Get(t.Context(), proxy.Key{Namespace: "default", Name: "b"})
		if err != nil {
			t.Fatal(err)
		}
		b.Status.Instance.Retiring = "i-1" // as another leader may have it
		if _, err := w.store.UpdateStatus(t.Context(), b); err != nil {
			t.Fatal(err)
		}
		w.journal.Take()
		time.Sleep(59 * time.Second)
		if now := told(); now != first || !strings.Contains(now, "1") || w.journal.Take() != nil {
			t.Errorf("told %q, then %q", first, now)
		}
		time.Sleep(time.Second)
		if now := told(); !strings.Contains(now, "2") {
			t.Errorf("told %q after a minute", now)
		}
		if lines := log.lines; lines != nil {
			t.Errorf("waiting was logged: %q", lines)
		}
	})
}

// uncountable is a store whose records cannot be listed.
type uncountable struct{ *journaledStore }

var errUncountable = errors.New("the list is too long")

func (uncountable) List(context.Context) ([]*proxy.Proxy, error) { return nil, errUncountable }

// TestRolloutWithoutCount: if the records cannot be counted, no proxy is retired, and no instance is created under a limit.
func TestRolloutWithoutCount(t *testing.T) {
	for name, record := range map[string]*proxy.Proxy{"replace": ready(time.Minute, otherPort), "create": declared()} {
		t.Run(name, func(t *testing.T) {
			w := newWorld(t, record)
			w.reconciler.Store, w.reconciler.MaxInstances = uncountable{w.store}, map[string]int{"cloud": 5}
			has(there(provider.Running, "i-1"))(w)
			if _, err := w.reconcile(); !errors.Is(err, errUncountable) {
				t.Errorf("error %v", err)
			}
			if s := w.record(t).Status; s.Instance != record.Status.Instance {
				t.Errorf("instance %+v", s.Instance)
			}
		})
	}
}

// TestMaxInstances checks the limit on a provider's instances.
func TestMaxInstances(t *testing.T) {
	full := func(s *proxy.Status) {
		s.Format, s.ObservedGeneration = proxy.StatusFormat, 3
		is(s, t0, proxy.Resolved, proxy.True, ReasonResolved, "")
		becomes(s, proxy.Pending, proxy.False, ReasonQuotaExceeded, `MaxInstances: …"cloud"…2…`)
	}
	tests := []struct {
		name   string
		record *proxy.Proxy
		others []*proxy.Proxy
		full   bool
	}{
		{"room for one more", declared(), []*proxy.Proxy{ready(time.Hour)}, false},
		{"full", declared(), []*proxy.Proxy{ready(time.Hour), ready(time.Hour)}, true},
		{"an intent counts", declared(), []*proxy.Proxy{ready(time.Hour), planned(time.Minute)}, true},
		{"what is being deleted counts", declared(), []*proxy.Proxy{ready(time.Hour), made(time.Hour, deleting)}, true},
		{"what waits for its own does not", declared(), []*proxy.Proxy{ready(time.Hour), declared()}, false},
		{"what other providers have does not", declared(), []*proxy.Proxy{ready(time.Hour), ready(time.Hour,
			func(p *proxy.Proxy) { p.Status.Instance.Provider = "other" })}, false},
		{"what became External counts until it is gone", declared(), []*proxy.Proxy{ready(time.Hour), ready(time.Hour, external)}, true},
		{"what moves away counts for the one that has it", declared(), []*proxy.Proxy{ready(time.Hour), ready(time.Hour, otherProvider)}, true},
		{"without a bound", declared(otherProvider), []*proxy.Proxy{ready(time.Hour), ready(time.Hour)}, false},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				for i, p := range test.others {
					named(fmt.Sprintf("p%02d", i), p)
				}
				w := newWorld(t, append([]*proxy.Proxy{test.record}, test.others...)...)
				w.reconciler.MaxInstances = map[string]int{"cloud": 2}
				res, err := w.reconcile()
				if err != nil {
					t.Fatal(err)
				}
				if !test.full {
					if calls := w.journal.Take(); len(calls) != 3 || !strings.HasPrefix(calls[1], "create") {
						t.Errorf("calls %q, want an intent, a create and a status", calls)
					}
					return
				}
				if diff := cmp.Diff([]string{"status Pending QuotaExceeded"}, w.journal.Take()); diff != "" {
					t.Errorf("calls (-want +got):\n%s", diff)
				}
				want := proxy.Status{}
				full(&want)
				if diff := diffStatus(want, w.record(t).Status); diff != "" {
					t.Errorf("status (-want +got):\n%s", diff)
				}
				if res.After != 5*time.Minute {
					t.Errorf("looks again after %v", res.After)
				}
			})
		})
	}
}

// TestManyWorkers creates and then replaces many proxies concurrently. After each write it checks the limits on instances and on
// replacements.
func TestManyWorkers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const proxies, most, workers = 30, 25, 8
		var records []*proxy.Proxy
		for i := range proxies {
			records = append(records, named(fmt.Sprintf("p%02d", i), declared()))
		}
		w := newWorld(t, records...)
		limitChecker := &limitChecker{journaledStore: w.store, t: t, instances: most, out: most / 5}
		backend := &machines{made: map[string]provider.Instance{}}
		r := w.reconciler
		r.Store, r.MaxInstances = limitChecker, map[string]int{"cloud": most}
		r.Providers = map[string]provider.Provider{"cloud": delayed{backend, provider.Delays{Call: time.Minute}}}
		r.Health = allHealthy{}
		step := func() {
			var group sync.WaitGroup
			keys := make(chan proxy.Key)
			for range workers {
				group.Go(func() {
					for k := range keys {
						if _, err := r.Reconcile(t.Context(), k); err != nil {
							t.Error(err)
						}
					}
				})
			}
			for _, p := range records {
				keys <- p.Key
			}
			close(keys)
			group.Wait()
			time.Sleep(2 * time.Second)
		}
		for range 5 {
			step()
		}
		if n := limitChecker.count(func(p *proxy.Proxy) bool { return p.Status.Phase == proxy.Ready }); n != most {
			t.Fatalf("%d are Ready, want %d", n, most)
		}
		limitChecker.out = proxies / 5 // all of them are this provider's
		for _, p := range records {
			w.edit(t, p.Key, func(s *proxy.Spec) { s.Port = 8080 })
		}
		for range 200 {
			step()
		}
		if n := limitChecker.count(func(p *proxy.Proxy) bool { return p.Status.Phase == proxy.Ready && p.Status.Instance.Port == 8080 }); n != most {
			t.Errorf("%d were replaced, want %d", n, most)
		}
		if limitChecker.mostOut != limitChecker.out {
			t.Errorf("at most %d were out at once, want as many as may be, %d", limitChecker.mostOut, limitChecker.out)
		}
	})
}

// limitChecker is a store that counts after each write of a status.
type limitChecker struct {
	*journaledStore
	t              *testing.T
	instances, out int // as many as may be

	mu      sync.Mutex
	mostOut int
}

func (c *limitChecker) count(is func(*proxy.Proxy) bool) (n int) {
	list, _ := c.List(context.Background())
	for _, p := range list {
		if is(p) {
			n++
		}
	}
	return n
}

func (c *limitChecker) UpdateStatus(ctx context.Context, p *proxy.Proxy) (*proxy.Proxy, error) {
	p, err := c.Memory.UpdateStatus(ctx, p)
	if n := c.count(func(p *proxy.Proxy) bool { return p.Status.Instance.ID != "" }); n > c.instances {
		c.t.Errorf("%d have an instance, and no more than %d may", n, c.instances)
	}
	n := c.count(func(p *proxy.Proxy) bool { return p.Status.Instance.Retiring != "" })
	if n > c.out {
		c.t.Errorf("%d are out, and no more than %d may", n, c.out)
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.mostOut = max(c.mostOut, n)
	return p, err
}

// machines is a provider that completes every call at once, and can be used concurrently.
type machines struct {
	mu   sync.Mutex
	n    int
	made map[string]provider.Instance
}

func (m *machines) Plan(r provider.Request) (string, error) { return r.Name, nil }

func (m *machines) Create(_ context.Context, r provider.Request) (provider.Instance, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if _, there := m.made[r.Name]; !there {
		m.n++
		m.made[r.Name] = provider.Instance{ID: r.Name, Incarnation: fmt.Sprint(m.n), Marks: r.Marks, State: provider.Running,
			Host: "192.0.2.1", Port: r.Port}
	}
	return m.made[r.Name], nil
}

func (m *machines) Get(_ context.Context, ref provider.Ref) (provider.Instance, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	in, there := m.made[ref.ID]
	if !there {
		return in, failure("get", provider.ErrNotFound)
	}
	return in, nil
}

func (m *machines) Delete(_ context.Context, ref provider.Ref) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.made[ref.ID].Incarnation == ref.Incarnation {
		delete(m.made, ref.ID)
	}
	return nil
}

func (m *machines) List(context.Context) ([]provider.Instance, error) { return nil, nil }

// allHealthy is a health engine that finds every proxy healthy.
type allHealthy struct{}

func (allHealthy) Snapshot(string, string) (health.Snapshot, bool) {
	return health.Snapshot{Verdict: health.Healthy}, true
}

// listCounter counts the calls of List.
type listCounter struct {
	proxy.Store
	lists int
}

func (s *listCounter) List(ctx context.Context) ([]*proxy.Proxy, error) {
	s.lists++
	return s.Store.List(ctx)
}

func TestMaxInstancesListsOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const limit = 990
		records := many(1000, func() *proxy.Proxy { return declared() })
		w := newWorld(t, records...)
		store := &listCounter{Store: w.store}
		w.reconciler.Store, w.reconciler.MaxInstances = store, map[string]int{"cloud": limit}
		for _, p := range records {
			if _, err := w.reconciler.Reconcile(w.ctx, p.Key); err != nil {
				t.Fatal(err)
			}
			time.Sleep(5 * time.Millisecond)
		}
		if created := len(w.cloud.requests); created != limit || store.lists != 1 {
			t.Errorf("%d creates and %d lists, want %d and 1", created, store.lists, limit)
		}
	})
}

// A permit keeps its place however long its write takes, and a permit that led to no write does not keep it.
func TestPermitSurvivesResync(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a, b := named("a", declared()), named("b", declared())
		store := newWorld(t, a, b).store
		var l rolloutLimiter
		first, err := l.permitCreate(t.Context(), store, a, 1)
		if err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Minute)
		if _, err := l.permitCreate(t.Context(), store, b, 1); !isLimit(err) {
			t.Errorf("while the first permit is held: %v, want a refusal", err)
		}
		first.release()
		time.Sleep(time.Minute)
		if _, err := l.permitCreate(t.Context(), store, b, 1); err != nil {
			t.Errorf("after its release: %v", err)
		}
	})
}
