package reconcile

import (
	"context"
	"time"

	"github.com/proxyfleet/fleet/proxy"
)

// storeTimeout bounds each call of the store, so that a lost connection does not occupy a worker for ever.
const storeTimeout = 30 * time.Second

// Snapshot is one read of a record with its resolved inputs. Several consumers may share it; none may modify it.
type Snapshot struct {
	Key proxy.Key
	// Record is the proxy, unless Err is set. Err is [proxy.ErrNotFound] if the proxy does not exist.
	Record *proxy.Proxy
	Err    error
	// Inputs are what the spec refers to, unless InputsErr is set. Both are zero for a record that is being deleted.
	Inputs    proxy.Inputs
	InputsErr error
	// Ended reports whether a provider's watch has announced the end of the incarnation in the status. [Read] leaves it false.
	Ended bool
}

// Read reads a record and resolves its inputs, within 30 seconds.
func Read(ctx context.Context, store proxy.Store, k proxy.Key) Snapshot {
	ctx, cancel := context.WithTimeout(ctx, storeTimeout)
	defer cancel()
	p, err := proxy.Peek(ctx, store, k)
	if err != nil {
		return Snapshot{Key: k, Err: err}
	}
	s := Snapshot{Key: k, Record: p}
	if !p.Deleting {
		s.Inputs, s.InputsErr = store.Inputs(ctx, p)
	}
	return s
}

// Provider returns the name of the provider that a pass would call, or "" if there is none.
func (s Snapshot) Provider() string {
	if s.Record == nil {
		return ""
	}
	return providerName(s.Record)
}

// providerName returns the provider that has the instance, whatever the spec says now. Without an instance it is that of the spec.
func providerName(p *proxy.Proxy) string {
	if p.Status.Instance.ID != "" {
		return p.Status.Instance.Provider
	}
	return p.Spec.Provider
}
