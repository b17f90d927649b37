package controller

import (
	"context"
	"maps"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/rest"
)

// terminatingFor is how long a namespace counts as terminating after a refusal. A new one may then have its name.
const terminatingFor = 10 * time.Second

// eventSink sends Events, each with a deadline. It drops those of a terminating namespace, which the API server would refuse.
// The broadcaster calls it from one goroutine.
type eventSink struct {
	ctx         context.Context //nolint:containedctx // the interface passes none
	store       *Store
	terminating map[string]time.Time // when each namespace last refused an Event
}

// Create sends a new Event.
func (s eventSink) Create(e *corev1.Event) (*corev1.Event, error) {
	return s.send(e, s.store.core.Post().Body(e))
}

// Update replaces an Event.
func (s eventSink) Update(e *corev1.Event) (*corev1.Event, error) {
	return s.send(e, s.store.core.Put().Name(e.Name).Body(e))
}

// Patch counts an Event once more.
func (s eventSink) Patch(e *corev1.Event, data []byte) (*corev1.Event, error) {
	return s.send(e, s.store.core.Patch(types.StrategicMergePatchType).Name(e.Name).Body(data))
}

func (s eventSink) send(e *corev1.Event, r *rest.Request) (*corev1.Event, error) {
	maps.DeleteFunc(s.terminating, func(_ string, refused time.Time) bool { return time.Since(refused) > terminatingFor })
	if _, ok := s.terminating[e.Namespace]; ok {
		return e, nil
	}
	ctx, cancel := context.WithTimeout(s.ctx, s.store.cfg.Timeout)
	defer cancel()
	stored, version := &corev1.Event{}, s.store.cacheVersion()
	err := r.Namespace(e.Namespace).Resource("events").Do(ctx).Into(stored)
	if apierrors.HasStatusCause(err, corev1.NamespaceTerminatingCause) {
		s.terminating[e.Namespace] = time.Now()
		s.store.markTerminating(e.Namespace, version)
		return e, nil
	}
	return stored, err
}
