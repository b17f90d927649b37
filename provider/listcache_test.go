package provider_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/proxyfleet/fleet/provider"
	"github.com/proxyfleet/fleet/provider/providertest"
)

// listed is a provider whose instances a test arranges: what Get sees, and what lists show. It counts the calls of both.
type listed struct {
	provider.Provider

	mu          sync.Mutex
	there       map[string]provider.Instance // by ID
	shown       []provider.Instance          // nil: as it is
	listErr     error
	listTakes   time.Duration
	gets, lists int
}

func (l *listed) Get(_ context.Context, ref provider.Ref) (provider.Instance, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.gets++
	in, ok := l.there[ref.ID]
	if !ok {
		return provider.Instance{}, &provider.Error{Op: "get", Class: provider.ErrNotFound}
	}
	return in, nil
}

func (l *listed) List(ctx context.Context) ([]provider.Instance, error) {
	select {
	case <-time.After(l.listTakes):
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.lists++
	if l.shown != nil {
		return slices.Clone(l.shown), l.listErr
	}
	var all []provider.Instance
	for _, in := range l.there {
		all = append(all, in)
	}
	return all, l.listErr
}

func (l *listed) Delete(context.Context, provider.Ref) error { return nil }

// put sets an instance and returns its ref.
func (l *listed) put(n int, state provider.State) provider.Ref {
	l.mu.Lock()
	defer l.mu.Unlock()
	in := provider.Instance{ID: fmt.Sprint("id-", n), Incarnation: fmt.Sprint("inc-", n), State: state,
		Marks: provider.Marks{Fleet: "f", UID: fmt.Sprint("uid-", n)}}
	if l.there == nil {
		l.there = map[string]provider.Instance{}
	}
	l.there[in.ID] = in
	return provider.Ref{ID: in.ID, UID: in.Marks.UID, Incarnation: in.Incarnation}
}

// show freezes the lists at the current state.
func (l *listed) show() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.shown = []provider.Instance{}
	for _, in := range l.there {
		l.shown = append(l.shown, in)
	}
}

func (l *listed) remove(ref provider.Ref) {
	l.mu.Lock()
	defer l.mu.Unlock()
	delete(l.there, ref.ID)
}

// calls returns the gets and lists since the last time.
func (l *listed) calls() (gets, lists int) {
	l.mu.Lock()
	defer l.mu.Unlock()
	gets, lists = l.gets, l.lists
	l.gets, l.lists = 0, 0
	return gets, lists
}

// sees checks what a Get returns.
func sees(t *testing.T, p provider.Provider, ref provider.Ref, want provider.State) {
	t.Helper()
	if in, err := p.Get(t.Context(), ref); err != nil || in.State != want {
		t.Errorf("Get of %s returned the state %q and %v, want %s", ref.ID, in.State, err, want)
	}
}

func seesNone(t *testing.T, p provider.Provider, ref provider.Ref) {
	t.Helper()
	if in, err := p.Get(t.Context(), ref); !errors.Is(err, provider.ErrNotFound) {
		t.Errorf("Get of %s returned %+v and %v, want NotFound", ref.ID, in, err)
	}
}

// Instances that run cost two lists a minute, however many they are.
func TestListCacheSavesRequests(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const proxies, minutes = 500, 10
		backend := &listed{listTakes: time.Second}
		p := provider.WithListCache(backend, provider.ListCache{})
		var refs []provider.Ref
		for n := range proxies {
			refs = append(refs, backend.put(n, provider.Running))
		}
		var group sync.WaitGroup
		for n, ref := range refs {
			group.Go(func() {
				time.Sleep(time.Duration(n) * time.Minute / proxies)
				for range minutes {
					sees(t, p, ref, provider.Running)
					time.Sleep(time.Minute)
				}
			})
		}
		group.Wait()
		if gets, lists := backend.calls(); gets > 10 || lists > 2*minutes+2 {
			t.Errorf("%d proxies cost %d gets and %d lists in %d minutes", proxies, gets, lists, minutes)
		}
	})
}

// Changing instances, which are polled every few seconds, cost a few direct requests or one list each time.
func TestListCacheOfChangingInstances(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		backend := &listed{}
		p := provider.WithListCache(backend, provider.ListCache{})
		var refs []provider.Ref
		for n := range 100 {
			refs = append(refs, backend.put(n, provider.Provisioning))
		}
		for range 10 {
			for _, ref := range refs {
				sees(t, p, ref, provider.Provisioning)
			}
			time.Sleep(6 * time.Second)
		}
		if gets, lists := backend.calls(); gets > 40 || lists > 10 {
			t.Errorf("100 proxies cost %d gets and %d lists in 10 polls", gets, lists)
		}
		backend.put(0, provider.Running)
		time.Sleep(6 * time.Second)
		sees(t, p, refs[0], provider.Running)
	})
}

// An instance that is missing from the list is read from the provider.
func TestListCacheNeverHides(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		backend := &listed{}
		p := provider.WithListCache(backend, provider.ListCache{})
		old := backend.put(1, provider.Running)
		if _, err := p.List(t.Context()); err != nil {
			t.Fatal(err)
		}
		backend.show()
		sees(t, p, old, provider.Running)
		if gets, _ := backend.calls(); gets != 0 {
			t.Errorf("an instance that was just listed cost %d gets", gets)
		}
		fresh := backend.put(2, provider.Provisioning)
		sees(t, p, fresh, provider.Provisioning)
		fresh.Incarnation = ""
		sees(t, p, fresh, provider.Provisioning)

		seesNone(t, p, provider.Ref{ID: "id-3", UID: "uid-3", Incarnation: "inc-3"})
		stranger := old
		stranger.UID = "uid-9"
		backend.calls()
		_, _ = p.Get(t.Context(), stranger)
		if gets, _ := backend.calls(); gets != 1 {
			t.Error("the list answered for the instance of another proxy")
		}

		backend.remove(old)
		time.Sleep(31 * time.Second)
		backend.shown = []provider.Instance{}
		seesNone(t, p, old)
	})
}

// An instance that is listed as stopped is about to be deleted, so the provider is asked.
func TestListCacheAsksAboutStopped(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		backend := &listed{}
		p := provider.WithListCache(backend, provider.ListCache{})
		ref := backend.put(1, provider.Stopped)
		if _, err := p.List(t.Context()); err != nil {
			t.Fatal(err)
		}
		backend.put(1, provider.Running)
		sees(t, p, ref, provider.Running)
	})
}

// A stale list does not make a deleted instance appear to run.
func TestListCacheAfterDelete(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		backend := &listed{}
		p := provider.WithListCache(backend, provider.ListCache{Lag: time.Minute})
		ref := backend.put(1, provider.Running)
		backend.show()
		sees(t, p, ref, provider.Running)
		if err := p.Delete(t.Context(), ref); err != nil {
			t.Fatal(err)
		}
		backend.put(1, provider.Terminating)
		for range 5 {
			sees(t, p, ref, provider.Terminating)
			time.Sleep(5 * time.Second)
		}
		backend.remove(ref)
		seesNone(t, p, ref)
	})
}

// A predecessor's list entry does not answer for its successor.
func TestListCacheOfAnotherIncarnation(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		backend := &listed{}
		p := provider.WithListCache(backend, provider.ListCache{})
		ref := backend.put(1, provider.Running)
		backend.show()
		sees(t, p, ref, provider.Running)
		next := backend.there[ref.ID]
		next.Incarnation = "inc-next"
		backend.there[ref.ID] = next
		ref.Incarnation = next.Incarnation
		if in, err := p.Get(t.Context(), ref); err != nil || in.Incarnation != next.Incarnation {
			t.Errorf("Get returned the incarnation %q and %v, want %q", in.Incarnation, err, next.Incarnation)
		}
	})
}

// Lists that fail, or hang, delay nothing for long: the provider is asked. What an incomplete list shows counts.
func TestListCacheWithoutLists(t *testing.T) {
	for name, c := range map[string]struct {
		takes time.Duration
		err   error
		gets  int
	}{
		"fails":      {0, errors.New("zone b is down"), 0},
		"never ends": {time.Hour, nil, 100},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				backend := &listed{listErr: c.err, listTakes: c.takes}
				p, start := provider.WithListCache(backend, provider.ListCache{}), time.Now()
				var refs []provider.Ref
				for n := range 100 {
					refs = append(refs, backend.put(n, provider.Running))
				}
				var group sync.WaitGroup
				for _, ref := range refs {
					group.Go(func() { sees(t, p, ref, provider.Running) })
				}
				group.Wait()
				if took := time.Since(start); took > 20*time.Second {
					t.Errorf("the calls took %v", took)
				}
				if gets, _ := backend.calls(); gets < c.gets || gets > c.gets+10 {
					t.Errorf("the provider was asked %d times, want about %d", gets, c.gets)
				}
			})
		})
	}
}

// A provider with the cache keeps the contract.
func TestListCacheConformance(t *testing.T) {
	providertest.Run(t, func(testing.TB) providertest.Harness {
		h := new(providertest.Memory).Harness()
		open := h.Open
		h.Open = func(t testing.TB, fleet string) provider.Provider {
			return provider.WithListCache(open(t, fleet), provider.ListCache{Lag: 100 * time.Millisecond})
		}
		return h
	})
}
