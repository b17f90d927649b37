// Package pooltest holds the test that every [pool.Declarer] passes, and the crawl that a pool passes on any provider.
package pooltest

import (
	"errors"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/proxyfleet/fleet/internal/testbed/poll"
	"github.com/proxyfleet/fleet/pool"
	"github.com/proxyfleet/fleet/proxy"
)

// Run takes a pool in the namespace crawl from its declaration to its removal. Each call of open returns a store of the same data,
// as after a restart; at first there are no pools.
func Run(t *testing.T, open func() pool.Declarer) {
	t.Helper()
	s := &subject{T: t, store: open(), key: proxy.Key{Namespace: "crawl", Name: "a"}}
	p := s.writeStatus(s.declare())
	s.store = open()
	s.same("after a restart", p, s.await("the pool", func(*pool.Pool) bool { return true }))
	s.remove(s.edit(p))
	s.store = open()
	s.awaitEmpty()
}

const source = "pooltest"

type subject struct {
	*testing.T
	store pool.Declarer
	key   proxy.Key
}

func spec() pool.Spec {
	return pool.Spec{
		Template: proxy.Spec{Provider: "lab", Attributes: map[string]string{"region": "eu"}},
		Replicas: new(int32(3)), MaxInstances: 5, Zones: []string{"a", "b"}, MaxAge: proxy.Duration(time.Hour), MinAge: proxy.Duration(time.Minute),
		Demand: &pool.Demand{Free: new(int32(0)), GrowOnPace: true}, ReplaceOnBan: &pool.ReplaceOnBan{Targets: []string{"example.com"}}, Paused: true,
	}
}

func (s *subject) declare() *pool.Pool {
	if _, ok := errors.AsType[*proxy.FieldError](s.store.Put(s.Context(), s.key, pool.Spec{}, source)); !ok {
		s.Fatal("Put of an invalid spec returned no FieldError")
	}
	s.awaitEmpty()
	s.returns("Delete of an unknown pool", s.store.Delete(s.Context(), s.key), nil)
	s.returns("Put", s.store.Put(s.Context(), s.key, spec(), source), nil)
	p := s.await("the pool", func(*pool.Pool) bool { return true })
	s.same("new pool", &pool.Pool{Key: s.key, Source: source, Generation: 1, Version: p.Version, Spec: spec().WithDefaults()}, p)
	s.returns("Put of the same spec", s.store.Put(s.Context(), s.key, spec(), source), nil)
	s.returns("Put by another source", s.store.Put(s.Context(), s.key, spec(), "other"), proxy.ErrOtherSource)
	return p
}

func (s *subject) writeStatus(p *pool.Pool) *pool.Pool {
	at := proxy.At(time.Now())
	p.Status = pool.Status{
		ObservedGeneration: 1, Desired: 3, Replicas: 2, Ready: 1, Due: 1, Leaving: 1, Next: "waits", Proven: "0f",
		Conditions: []proxy.Condition{{Type: pool.Ready, Status: proxy.False, LastTransitionTime: at}},
		Creates:    []pool.Creates{{Count: 2, Until: at}}, Resting: []pool.Rest{{Zone: "a", Since: at, For: proxy.Duration(time.Hour)}},
		Bans: pool.BanSeries{Since: at, Until: at, Refused: 1, Trial: "u"}, Usage: pool.Usage{Seconds: 7, Instances: 2, Since: at},
		Reserved: []pool.Reservation{{UID: "u", Since: at}}, Sizing: pool.Sizing{Cause: "work", Working: 1, Idle: 2, Waiting: 3, WaitingForPace: 4, Banned: 5, Since: at},
	}
	s.returns("UpdateStatus", s.store.UpdateStatus(s.Context(), p), nil)
	got, err := s.store.Get(s.Context(), s.key)
	s.returns("Get", err, nil)
	s.same("status", p.Status, got.Status)
	s.returns("UpdateStatus with an old version", s.store.UpdateStatus(s.Context(), p), proxy.ErrConflict)
	return got
}

func (s *subject) edit(p *pool.Pool) *pool.Pool {
	edited := pool.Spec{Template: proxy.Spec{Provider: "lab"}, MaxInstances: 9}
	s.returns("Put of an edit", s.store.Put(s.Context(), s.key, edited, source), nil)
	got := s.await("the edit", func(p *pool.Pool) bool { return p.Generation == 2 })
	edited.Replicas = p.Spec.Replicas
	s.same("spec after an edit without replicas", edited.WithDefaults(), got.Spec)
	s.same("status after an edit", p.Status, got.Status)
	return got
}

func (s *subject) remove(old *pool.Pool) {
	s.returns("Delete", s.store.Delete(s.Context(), s.key), nil)
	p := s.await("the deletion", func(p *pool.Pool) bool { return p.Deleting })
	s.returns("Put during the deletion", s.store.Put(s.Context(), s.key, spec(), source), proxy.ErrTerminating)
	s.returns("Remove with an old version", s.store.Remove(s.Context(), old), proxy.ErrConflict)
	s.returns("Remove", s.store.Remove(s.Context(), p), nil)
	s.awaitEmpty()
}

func (s *subject) await(what string, holds func(*pool.Pool) bool) *pool.Pool {
	s.Helper()
	var all []*pool.Pool
	poll.Until(s, "List shows "+what, func() bool {
		all, _ = s.store.List(s.Context())
		return len(all) == 1 && holds(all[0])
	})
	return all[0]
}

func (s *subject) awaitEmpty() {
	s.Helper()
	poll.Until(s, "Get returns ErrNotFound", func() bool {
		_, err := s.store.Get(s.Context(), s.key)
		return errors.Is(err, proxy.ErrNotFound)
	})
}

func (s *subject) returns(what string, got, want error) {
	s.Helper()
	if !errors.Is(got, want) {
		s.Fatalf("%s: got error %v, want %v", what, got, want)
	}
}

func (s *subject) same(what string, want, got any) {
	s.Helper()
	if diff := cmp.Diff(want, got); diff != "" {
		s.Fatalf("%s (-want +got):\n%s", what, diff)
	}
}
