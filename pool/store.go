package pool

import (
	"context"

	"github.com/proxyfleet/fleet/proxy"
)

// Store holds the pools. Its errors are those of package proxy. All methods may be called concurrently, and what they return
// belongs to the caller.
type Store interface {
	// Get returns a pool, or [proxy.ErrNotFound]. It may be stale, but is never older than a status that this store has written.
	Get(ctx context.Context, k proxy.Key) (*Pool, error)
	// List returns all pools in the order of their keys, as stale as Get. The controller calls it every second, so it must be cheap.
	List(ctx context.Context) ([]*Pool, error)
	// UpdateStatus makes the status of p durable. It returns [proxy.ErrConflict] unless p has the stored version, even if the
	// status is unchanged. From its first success on, a deleted pool must stay until Remove.
	UpdateStatus(ctx context.Context, p *Pool) error
	// Remove ends the deletion of a pool. It compares the version as UpdateStatus does.
	Remove(ctx context.Context, p *Pool) error
}

// Declarer is a [Store] in which a program declares pools.
type Declarer interface {
	Store
	// Put declares a pool, or replaces its spec as [Spec.Replacing] says. The same spec writes nothing. The error is that of
	// [Validate], [proxy.ErrTerminating] for a pool that is being deleted, or [proxy.ErrOtherSource]; nothing changes then.
	Put(ctx context.Context, k proxy.Key, s Spec, source string) error
	// Delete marks a pool as being deleted. It returns nil for an unknown name.
	Delete(ctx context.Context, k proxy.Key) error
}

// Members is the store of the proxies, such as a [proxy.Memory].
type Members interface {
	proxy.Store
	proxy.Declarer
	// DeleteUnchanged is like Delete, but returns [proxy.ErrConflict] unless the record has the UID and version of p.
	DeleteUnchanged(ctx context.Context, p *proxy.Proxy) error
}
