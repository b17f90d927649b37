package controller

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"sync"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/client-go/rest"

	"github.com/proxyfleet/fleet/api/v1alpha1"
	"github.com/proxyfleet/fleet/pool"
	"github.com/proxyfleet/fleet/proxy"
)

const (
	poolResource = "proxypools"
	// poolFinalizer keeps a ProxyPool until its members have drained and are gone.
	poolFinalizer = "crawl.example.com/members"
)

var _ pool.Members = (*Store)(nil)

// Pools returns the ProxyPool objects. The store follows them from the first call on. Without their CRD or the right to read them,
// it logs one warning and their reads fail; the proxies are not affected.
func (s *Store) Pools() pool.Declarer {
	s.pools.want()
	return s.pools
}

// pools is a [pool.Declarer] whose records are ProxyPool objects.
type pools struct {
	cfg    Config
	client rest.Interface
	source *source
	wanted chan struct{}
	want   func() // closes wanted

	mu      sync.Mutex
	written map[proxy.Key]*wire // until the cache has caught up
}

func newPools(cfg Config, client *http.Client) (_ *pools, err error) {
	ps := &pools{cfg: cfg, wanted: make(chan struct{}), written: map[proxy.Key]*wire{}}
	ps.want = sync.OnceFunc(func() { close(ps.wanted) })
	gv := v1alpha1.GroupVersion()
	ps.client, err = restClient(cfg.REST, client, gv, func(s *runtime.Scheme) error {
		s.AddKnownTypeWithName(gv.WithKind("ProxyPool"), &wire{})
		s.AddKnownTypeWithName(gv.WithKind("ProxyPoolList"), &wireList{})
		metav1.AddToGroupVersion(s, gv)
		return nil
	})
	return ps, err
}

func (ps *pools) follow(failures *failureLog) (err error) {
	ps.source, err = newSource(sourceConfig{what: "ProxyPools", client: ps.client, resource: poolResource, namespace: ps.cfg.Namespace,
		example: &wire{}, timeout: ps.cfg.Timeout, failures: failures})
	return err
}

func (ps *pools) run(ctx context.Context) {
	select {
	case <-ps.wanted:
		ps.source.informer.RunWithContext(ctx)
	case <-ctx.Done():
	}
}

func (ps *pools) Get(_ context.Context, k proxy.Key) (*pool.Pool, error) {
	w, err := ps.object(k)
	if err != nil {
		return nil, err
	}
	return decodePool(w)
}

// List omits the objects that cannot be decoded, which the schema refuses.
func (ps *pools) List(ctx context.Context) (all []*pool.Pool, _ error) {
	for _, item := range ps.source.informer.GetStore().List() {
		if p, err := ps.Get(ctx, item.(*wire).key()); err == nil {
			all = append(all, p)
		}
	}
	slices.SortFunc(all, func(a, b *pool.Pool) int { return a.Compare(b.Key) })
	return all, ps.source.ready()
}

// object returns the newest known state of a pool. It hides those of other fleets, and those that kubectl delete --cascade=orphan
// is still separating from their members.
func (ps *pools) object(k proxy.Key) (*wire, error) {
	if err := ps.source.ready(); err != nil {
		return nil, err
	}
	ps.mu.Lock()
	defer ps.mu.Unlock()
	item, _, _ := ps.source.informer.GetStore().GetByKey(k.String()) // a cache never fails
	w, _ := item.(*wire)
	if written := ps.written[k]; w != nil && written != nil && !reached(w.ResourceVersion, written.ResourceVersion) {
		w = written
	} else {
		delete(ps.written, k)
	}
	if w == nil || ps.foreign(w) || slices.Contains(w.Finalizers, metav1.FinalizerOrphanDependents) {
		return nil, proxy.ErrNotFound
	}
	return w, nil
}

func (ps *pools) foreign(w *wire) bool {
	owner := w.Annotations[FleetAnnotation]
	return ps.cfg.Fleet != "" && owner != "" && owner != ps.cfg.Fleet
}

func (w *wire) key() proxy.Key { return proxy.Key{Namespace: w.Namespace, Name: w.Name} }

func decodePool(w *wire) (*pool.Pool, error) {
	var by declared
	_ = decode([]byte(w.Annotations[declaredAnnotation]), &by) // a damaged one names no source
	p := &pool.Pool{Key: w.key(), Source: by.Source, Generation: w.Generation, Version: w.ResourceVersion, Deleting: w.DeletionTimestamp != nil}
	if err := errors.Join(decode(w.Spec, &p.Spec), decode(w.Status, &p.Status)); err != nil {
		return nil, fmt.Errorf("ProxyPool %v cannot be understood: %w", p.Key, err)
	}
	p.Spec = p.Spec.Replacing(pool.Spec{Replicas: p.Status.LastReplicas})
	return p, nil
}
