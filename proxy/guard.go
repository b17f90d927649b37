package proxy

import (
	"context"

	"github.com/proxyfleet/fleet/internal/panics"
)

// guardedSecrets turns the panics of custom Secrets into errors. The context of a fleet's call carries the guard that logs them.
type guardedSecrets struct{ inner Secrets }

func (s guardedSecrets) Get(ctx context.Context, namespace, name string) (_ Secret, err error) {
	defer panics.FromContext(ctx).Recover(panics.ProxyStore, "Secrets.Get", &err)
	return s.inner.Get(ctx, namespace, name)
}

func (s guardedSecrets) Watch(ctx context.Context, fn func(namespace, name string)) (err error) {
	defer panics.FromContext(ctx).Recover(panics.ProxyStore, "Secrets.Watch", &err)
	return s.inner.Watch(ctx, fn)
}

// callJournal calls a method of a journal, and turns its panic into an error.
func callJournal(ctx context.Context, method string, call func() error) (err error) {
	defer panics.FromContext(ctx).Recover(panics.ProxyStore, method, &err)
	return call()
}
