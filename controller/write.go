package controller

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/rest"

	"github.com/proxyfleet/fleet/proxy"
)

// UpdateMeta writes finalizer and annotations. Finalizers of others stay, and so do annotations that p has as they were read.
func (s *Store) UpdateMeta(ctx context.Context, p *proxy.Proxy) (*proxy.Proxy, error) {
	_, now, err := s.update(ctx, p, "", func(o *object, p *proxy.Proxy) (patch, error) { return metaPatch(o, p, s.cfg.Fleet) })
	if err != nil {
		return nil, err
	}
	return now.record(s.cfg.Fleet), nil
}

// UpdateStatus writes the status with the derived condition Ready, Events for a new phase or reason, and labels for
// changed attributes.
func (s *Store) UpdateStatus(ctx context.Context, p *proxy.Proxy) (*proxy.Proxy, error) {
	if s.reportsTooEarly(p) {
		return nil, fmt.Errorf("%v: %w", p.Key, proxy.ErrConflict) // the reconciler tries again
	}
	was, now, err := s.update(ctx, p, "status", statusPatch)
	if err != nil {
		return nil, err
	}
	if now.ResourceVersion != was.ResourceVersion { // a write without changes must keep the version
		now = s.copyAttributes(ctx, now)
	}
	stored := now.record(s.cfg.Fleet)
	s.events.emit(stored, statusEvents(was.status, stored.Status)...)
	return stored, nil
}

// update patches the object that p was read from, and returns it before and after. Even an empty patch is sent, so that the API
// server compares the version. After a conflict it reads the object, so that a stalled cache does not cause endless retries.
func (s *Store) update(ctx context.Context, p *proxy.Proxy, subresource string, change func(*object, *proxy.Proxy) (patch, error)) (was, now *object, err error) {
	was, err = s.base(ctx, p)
	if err != nil {
		return nil, nil, fmt.Errorf("%v: %w", p.Key, err)
	}
	body, err := change(was, p)
	if err != nil {
		return nil, nil, fmt.Errorf("%v: %w", p.Key, err)
	}
	now, err = s.patch(ctx, p.Key, subresource, body)
	if errors.Is(err, proxy.ErrConflict) {
		s.refresh(ctx, p.Key)
	}
	if err != nil {
		return nil, nil, fmt.Errorf("%v: %w", p.Key, err)
	}
	return was, now, nil
}

// base returns the object in the version that p was read in.
func (s *Store) base(ctx context.Context, p *proxy.Proxy) (*object, error) {
	o := s.recent.get(p.Key)
	if o != nil && string(o.UID) == p.UID && o.ResourceVersion == p.Version {
		return o, nil
	}
	if o != nil && reached(o.ResourceVersion, p.Version) && o.ResourceVersion != p.Version {
		return nil, proxy.ErrConflict // a newer one is known already
	}
	o, err := s.read(ctx, p.Key)
	if err != nil {
		return nil, err
	}
	if string(o.UID) != p.UID || o.ResourceVersion != p.Version {
		return nil, proxy.ErrConflict
	}
	return o, nil
}

// refresh ensures that later reads are no older than the stored object. It ignores errors: the cache may still catch up.
func (s *Store) refresh(ctx context.Context, k proxy.Key) {
	if o, err := s.read(ctx, k); err == nil {
		s.recent.note(o)
	}
}

// read asks the API server for an object.
func (s *Store) read(ctx context.Context, k proxy.Key) (*object, error) {
	return s.send(ctx, k, s.proxies.Get().Namespace(k.Namespace).Resource("proxies").Name(k.Name))
}

// patch sends a patch and remembers the result for later reads.
func (s *Store) patch(ctx context.Context, k proxy.Key, subresource string, body patch) (*object, error) {
	text, err := json.Marshal(body)
	if err != nil {
		return nil, err
	}
	request := s.proxies.Patch(types.MergePatchType).Namespace(k.Namespace).Resource("proxies").Name(k.Name).Body(text)
	if subresource != "" {
		request.SubResource(subresource)
	}
	if onlyPreconditions(body) {
		request.Param("dryRun", metav1.DryRunAll) // a real write would store the defaults of the CRD under a new version
	}
	o, err := s.send(ctx, k, request)
	if err != nil {
		return nil, err
	}
	if o.removed() {
		s.recent.noteGone(o, o.ResourceVersion)
	} else {
		s.recent.note(o)
	}
	return o, nil
}

// errUnexpectedAnswer means that a response did not hold the requested object. It proves nothing about that object.
var errUnexpectedAnswer = errors.New("no answer of the Kubernetes API")

// send sends a request whose answer is the object of that name.
func (s *Store) send(ctx context.Context, k proxy.Key, r *rest.Request) (*object, error) {
	limited, cancel := context.WithTimeout(ctx, s.cfg.Timeout)
	defer cancel()
	w := &wire{}
	if err := r.Do(limited).Into(w); err != nil {
		return nil, storeError(err)
	}
	o := decodeObject(w)
	if o.key() != k || o.UID == "" || o.ResourceVersion == "" {
		return nil, errUnexpectedAnswer
	}
	return o, nil
}

// storeError maps an error of the API server to those of [proxy.Store]. A missing CRD is not [proxy.ErrNotFound].
func storeError(err error) error {
	switch {
	case apierrors.IsConflict(err):
		return fmt.Errorf("%w: %w", proxy.ErrConflict, err)
	case apierrors.IsNotFound(err) && !apierrors.HasStatusCause(err, metav1.CauseTypeUnexpectedServerResponse):
		return fmt.Errorf("%w: %w", proxy.ErrNotFound, err)
	}
	return err
}
