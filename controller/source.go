package controller

import (
	"context"
	"errors"
	"fmt"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/watch"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/cache"
)

// source keeps a cache of one kind of objects in sync with the API server.
type source struct {
	what     string
	informer cache.SharedIndexInformer
	failures *failureLog
}

// sourceConfig configures a [source].
type sourceConfig struct {
	what      string // for people
	client    rest.Interface
	resource  string
	namespace string
	label     string // that objects must bear with the value "true"; "" for all
	example   runtime.Object
	keep      cache.TransformFunc // converts an object before it is cached
	indexers  cache.Indexers
	timeout   time.Duration
	failures  *failureLog
}

func newSource(c sourceConfig) (*source, error) {
	s := &source{what: c.what, failures: c.failures}
	s.informer = cache.NewSharedIndexInformerWithOptions(s.requests(c), c.example, cache.SharedIndexInformerOptions{Indexers: c.indexers})
	quiet := func(context.Context, *cache.Reflector, error) {} // requests that fail are logged where they are made
	return s, errors.Join(s.informer.SetTransform(c.keep), s.informer.SetWatchErrorHandlerWithContext(quiet))
}

// requests are the lists and watches of the source.
func (s *source) requests(c sourceConfig) cache.ListerWatcher {
	request := func(options *metav1.ListOptions) *rest.Request {
		if c.label != "" {
			options.LabelSelector = c.label + "=true"
		}
		return c.client.Get().Namespace(c.namespace).Resource(c.resource).VersionedParams(options, metav1.ParameterCodec)
	}
	return &cache.ListWatch{
		ListWithContextFunc: func(ctx context.Context, options metav1.ListOptions) (runtime.Object, error) {
			limited, cancel := context.WithTimeout(ctx, c.timeout)
			defer cancel()
			list, err := request(&options).Do(limited).Get()
			return list, s.logResult(ctx, err)
		},
		WatchFuncWithContext: func(ctx context.Context, options metav1.ListOptions) (watch.Interface, error) {
			options.Watch = true
			stream, err := request(&options).Watch(ctx)
			return stream, s.logResult(ctx, err)
		},
	}
}

// logResult logs the result of a request, and returns its error. An expired version is no failure: a new list follows.
func (s *source) logResult(ctx context.Context, err error) error {
	if apierrors.IsNotFound(err) {
		err = fmt.Errorf("%w: the CRDs are missing: proxyfleet crds | kubectl apply --server-side -f -", err)
	}
	if ctx.Err() == nil && !apierrors.IsResourceExpired(err) && !apierrors.IsGone(err) {
		s.failures.logResult(ctx, s.what, err)
	}
	return err
}

// ready returns why the cache is not filled yet, or nil.
func (s *source) ready() error {
	if s.informer.HasSynced() {
		return nil
	}
	if err := s.failures.last(s.what); err != nil {
		return fmt.Errorf("%s cannot be read: %w", s.what, err)
	}
	return fmt.Errorf("%s are not read yet", s.what)
}
