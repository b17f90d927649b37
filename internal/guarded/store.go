package guarded

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/proxyfleet/fleet/internal/decorator"
	"github.com/proxyfleet/fleet/internal/panics"
	"github.com/proxyfleet/fleet/proxy"
)

// Store returns s with a guard around all its methods. The result declares proxies, and holds the members of pools, if s does.
func Store(s proxy.Store, g *panics.Guard) proxy.Store {
	if _, own := s.(*proxy.Memory); own { // behind a wrapper, proxy.View would copy every record
		return s
	}
	guarded := store{s, g}
	d, ok := s.(proxy.Declarer)
	if !ok {
		return guarded
	}
	if m, ok := s.(conditionalDeleter); ok {
		return members{declarer{guarded, d}, m}
	}
	return declarer{guarded, d}
}

// present turns a result without record and error into an error. That is not proxy.ErrNotFound, because it proves nothing.
func present(method string, p *proxy.Proxy, err error) (*proxy.Proxy, error) {
	if p == nil && err == nil {
		return nil, fmt.Errorf("the proxy store has returned neither a record nor an error from %s", method)
	}
	return p, err
}

type store struct {
	inner proxy.Store
	guard *panics.Guard
}

func (s store) Unwrap() proxy.Store {
	if w, ok := decorator.As[warnings](s.inner); ok {
		return warner{s.inner, w, s.guard}
	}
	return s.inner
}

func (s store) Get(ctx context.Context, k proxy.Key) (_ *proxy.Proxy, err error) {
	defer s.guard.Recover(panics.ProxyStore, "Get", &err)
	p, err := s.inner.Get(ctx, k)
	return present("Get", p, err)
}

func (s store) List(ctx context.Context) (_ []*proxy.Proxy, err error) {
	defer s.guard.Recover(panics.ProxyStore, "List", &err)
	all, err := s.inner.List(ctx)
	if err == nil && slices.Contains(all, nil) {
		return nil, errors.New("the proxy store has returned a nil record from List")
	}
	return all, err
}

func (s store) Live(ctx context.Context) (_ map[string]proxy.Held, err error) {
	defer s.guard.Recover(panics.ProxyStore, "Live", &err)
	return s.inner.Live(ctx)
}

func (s store) Watch(ctx context.Context, fn func(proxy.Key)) (err error) {
	defer s.guard.Recover(panics.ProxyStore, "Watch", &err)
	return s.inner.Watch(ctx, fn)
}

func (s store) UpdateMeta(ctx context.Context, p *proxy.Proxy) (_ *proxy.Proxy, err error) {
	defer s.guard.Recover(panics.ProxyStore, "UpdateMeta", &err)
	stored, err := s.inner.UpdateMeta(ctx, p)
	if stored == nil && err == nil && p.Deleting && !p.Finalizer { // the write has removed the record
		return p.Clone(), nil
	}
	return present("UpdateMeta", stored, err)
}

func (s store) UpdateStatus(ctx context.Context, p *proxy.Proxy) (_ *proxy.Proxy, err error) {
	defer s.guard.Recover(panics.ProxyStore, "UpdateStatus", &err)
	stored, err := s.inner.UpdateStatus(ctx, p)
	return present("UpdateStatus", stored, err)
}

func (s store) Inputs(ctx context.Context, p *proxy.Proxy) (_ proxy.Inputs, err error) {
	defer s.guard.Recover(panics.ProxyStore, "Inputs", &err)
	return s.inner.Inputs(ctx, p)
}

type declarer struct {
	store
	declarations proxy.Declarer
}

func (s declarer) Put(ctx context.Context, k proxy.Key, d proxy.Declaration, source string) (_ *proxy.Proxy, err error) {
	defer s.guard.Recover(panics.ProxyStore, "Put", &err)
	stored, err := s.declarations.Put(ctx, k, d, source)
	return present("Put", stored, err)
}

func (s declarer) Delete(ctx context.Context, k proxy.Key) (err error) {
	defer s.guard.Recover(panics.ProxyStore, "Delete", &err)
	return s.declarations.Delete(ctx, k)
}

func (s declarer) Declared(ctx context.Context, source string) (_ []proxy.Key, err error) {
	defer s.guard.Recover(panics.ProxyStore, "Declared", &err)
	return s.declarations.Declared(ctx, source)
}

// conditionalDeleter is what pool.Members adds to a store that declares.
type conditionalDeleter interface {
	DeleteUnchanged(ctx context.Context, p *proxy.Proxy) error
}

type members struct {
	declarer
	deleter conditionalDeleter
}

func (s members) DeleteUnchanged(ctx context.Context, p *proxy.Proxy) (err error) {
	defer s.guard.Recover(panics.ProxyStore, "DeleteUnchanged", &err)
	return s.deleter.DeleteUnchanged(ctx, p)
}

// warnings is reconcile.Warner.
type warnings interface {
	Warn(p *proxy.Proxy, cause string)
}

type warner struct {
	proxy.Store
	inner warnings
	guard *panics.Guard
}

func (s warner) Unwrap() proxy.Store { return s.Store }

func (s warner) Warn(p *proxy.Proxy, cause string) {
	defer s.guard.Recover(panics.ProxyStore, "Warn", nil)
	s.inner.Warn(p, cause)
}
