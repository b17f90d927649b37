package lease

import "github.com/proxyfleet/fleet/internal/decorator"

// As returns the first store in s's chain of decorators that implements T, such as [Pacer] or [SignStore].
//
// A decorator is a [Store] with the method
//
//	Unwrap() lease.Store
//
// which returns the store that it wraps. Without that method, a wrapper hides pacing, block-page matchers, traffic counts and byte
// limits. Calls of an optional interface bypass a decorator that does not implement it, so one that changes lease IDs or targets
// must implement [Pacer] and [Idler] itself.
func As[T any](s Store) (T, bool) {
	return decorator.As[T](s)
}
