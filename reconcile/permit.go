package reconcile

import (
	"context"

	"github.com/proxyfleet/fleet/proxy"
)

// refusedError is a refusal by Reconciler.PermitCreate or PermitReplace. Its text is the message for the condition.
type refusedError string

func (e refusedError) Error() string { return string(e) }

// askPermission calls PermitCreate, unless the proxy has a permission that has not led to an instance yet. A drain ends that
// permission, or a pool would get an instance for a member that it has given up.
func (r *Reconciler) askPermission(ctx context.Context, p *proxy.Proxy) error {
	if _, unused := r.permitted.Load(p.Key); unused && !p.Draining() || r.PermitCreate == nil {
		return nil
	}
	if err := asRefusal(r.PermitCreate(ctx, p)); err != nil {
		return err
	}
	r.permitted.Store(p.Key, true)
	return nil
}

// askToReplace calls PermitReplace.
func (r *Reconciler) askToReplace(ctx context.Context, p *proxy.Proxy) error {
	if r.PermitReplace == nil {
		return nil
	}
	return asRefusal(r.PermitReplace(ctx, p))
}

func asRefusal(refusal string, err error) error {
	if err == nil && refusal != "" {
		return refusedError(refusal)
	}
	return err
}
