package service_test

import (
	"context"
	"errors"
	"maps"
	"slices"
	"testing"

	"github.com/proxyfleet/fleet/pool"
	"github.com/proxyfleet/fleet/proxy"
	"github.com/proxyfleet/fleet/service"
)

type mapJournal map[proxy.Key]proxy.Record

func (j mapJournal) Save(r proxy.Record) error {
	r.Proxy = *r.Clone()
	j[r.Key] = r
	return nil
}

func (j mapJournal) Remove(k proxy.Key) error {
	delete(j, k)
	return nil
}

func (j mapJournal) open() *proxy.Memory {
	return proxy.NewMemory(proxy.MemoryConfig{Fleet: "my-fleet", Journal: j, Records: slices.Collect(maps.Values(j))})
}

// runOnJournal leaves an exclusive pool of three behind, and returns its configuration.
func (l *lab) runOnJournal(j mapJournal) service.Config {
	base, owners := l.install("p"), new(flakyOwners)
	owners.works.Store(true)
	c := service.Config{
		Fleet: base.Fleet, Providers: base.Providers, ProviderTypes: base.ProviderTypes, Health: base.Health,
		Store: j.open(), Pools: pool.NewMemory(nil), Owners: owners, Exclusive: true,
	}
	spec := pool.Spec{Template: proxy.Spec{Provider: "lab"}, Replicas: new(int32(3)), MaxInstances: 6}
	l.check(c.Pools.Put(l.t.Context(), proxy.Key{Namespace: "default", Name: "p"}, spec, "test"))
	l.run(c)
	l.has(3)
	return c
}

// deletingStore is the least that Down needs.
type deletingStore struct {
	proxy.Store
	delete func(context.Context, proxy.Key) error
}

func (s deletingStore) Delete(ctx context.Context, k proxy.Key) error { return s.delete(ctx, k) }

type emptyCache struct{ *proxy.Memory }

func (emptyCache) List(context.Context) ([]*proxy.Proxy, error) { return nil, nil }

type oneNamespace struct{ *proxy.Memory }

func (oneNamespace) Restricted() bool { return true }

func TestDownWithOwnStore(t *testing.T) {
	for _, wrapped := range []bool{false, true} {
		inLab(t, func(l *lab) {
			journal := mapJournal{}
			c := l.runOnJournal(journal)
			store := journal.open()
			c.Store = store
			if wrapped {
				c.Store = deletingStore{store, store.Delete}
			}

			l.down(c)
			l.has(0)
			if len(journal) != 0 {
				t.Errorf("got %d records, want none", len(journal))
			}

			c.Store = journal.open()
			l.run(c) // a remaining pool would create members
			l.has(0)
		})
	}
}

func TestDownWithOwnStoreReportsNoFalseSuccess(t *testing.T) {
	answers := func(err error) func(context.Context, proxy.Key) error {
		return func(context.Context, proxy.Key) error { return err }
	}
	for want, spoil := range map[string]func(*service.Config, *proxy.Memory){
		"method Delete":       func(c *service.Config, m *proxy.Memory) { c.Store = struct{ proxy.Store }{m} },
		"read-only":           func(c *service.Config, m *proxy.Memory) { c.Store = deletingStore{m, answers(errors.New("read-only"))} },
		"still declared":      func(c *service.Config, m *proxy.Memory) { c.Store = deletingStore{m, answers(nil)} },
		"does not list":       func(c *service.Config, m *proxy.Memory) { c.Store = emptyCache{m} },
		"restricted":          func(c *service.Config, m *proxy.Memory) { c.Store, c.Adopt = oneNamespace{m}, true },
		"not in Config.Store": func(c *service.Config, _ *proxy.Memory) { c.Store = mapJournal{}.open() },
		"Providers":           func(c *service.Config, _ *proxy.Memory) { c.Store, c.Providers = mapJournal{}.open(), nil },
	} {
		t.Run(want, func(t *testing.T) {
			inLab(t, func(l *lab) {
				journal := mapJournal{}
				c := l.runOnJournal(journal)
				spoil(&c, journal.open())
				l.down(c, want)
				l.has(3)
			})
		})
	}
}

func TestDownNamesTheFieldThatAdopts(t *testing.T) {
	inLab(t, func(l *lab) {
		c, owners := l.runOnJournal(mapJournal{}), new(flakyOwners)
		owners.works.Store(true)
		c.Store, c.Owners = mapJournal{}.open(), owners
		l.down(c, "Config.Adopt")
		l.has(3)

		c.Adopt = true
		l.down(c)
		l.has(0)
	})
}
