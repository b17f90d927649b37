package reconcile

import (
	"context"

	"github.com/proxyfleet/fleet/proxy"
)

// refusedError is a refusal by Reconciler.PermitCreate. Its text is the message for the condition.
type refusedError string

func (e refusedError) Error() string { return string(e) }

// askPermission calls PermitCreate, unless the proxy has a permission that has not led to an instance yet.
func (r *Reconciler) askPermission(ctx context.Context, p *proxy.Proxy) error {
	if _, unused := r.permitted.Load(p.Key); unused || r.PermitCreate == nil {
		return nil
	}
	switch refusal, err := r.PermitCreate(ctx, p); {
	case err != nil:
		return err
	case refusal != "":
		return refusedError(refusal)
	}
	r.permitted.Store(p.Key, true)
	return nil
}
