package controller

import (
	"context"
	"fmt"
	"math/rand/v2"
	"reflect"
	"sync"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/watch"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/cache"

	"github.com/proxyfleet/fleet/internal/pause"
)

const (
	// watchTime is the least time for which a watch is requested.
	watchTime = 5 * time.Minute
	// The delay before another list doubles from firstRelist to lastRelist. Up to as much again is added at random.
	firstRelist = 500 * time.Millisecond
	lastRelist  = 15 * time.Second
	// urgentRelist replaces a longer delay while a list is wanted.
	urgentRelist = 2 * time.Second
)

// source keeps a cache of one kind of objects in sync with the API server.
//
// An informer of client-go resumes a broken watch at the last version that it has seen. After a restore of etcd that version names
// another state, or none yet, and the watch stays silent. A source therefore lists the objects again whenever a watch breaks.
type source struct {
	sourceConfig
	cache cache.Indexer

	mu     sync.Mutex
	listed time.Time // when the list began that the cache is based on; zero before the first
	wanted time.Time // the cache must be based on a list that began after it
	hurry  func()    // ends the present watch or delay
}

// sourceConfig configures a [source].
type sourceConfig struct {
	what      string // for people
	client    rest.Interface
	resource  string
	namespace string
	label     string // that objects must bear with the value "true"; "" for all
	example   runtime.Object
	keep      func(runtime.Object) any // converts an object like example before it is cached
	indexers  cache.Indexers
	timeout   time.Duration
	failures  *failureLog
	changed   func(key string, now any) // gets the namespace/name of an object that has changed, and the object or nil
	replaced  func(began time.Time)     // called when a list that began at that time has replaced the cache
}

func newSource(c sourceConfig) *source {
	return &source{sourceConfig: c, cache: cache.NewIndexer(cache.MetaNamespaceKeyFunc, c.indexers), hurry: func() {}}
}

// run follows the objects until ctx ends.
func (s *source) run(ctx context.Context) {
	for delay := firstRelist; ctx.Err() == nil; delay = min(2*delay, lastRelist) {
		began := time.Now()
		version, err := s.list(ctx)
		s.logFailure(ctx, err)
		waiting, stop := s.untilWanted(ctx, began)
		s.logFailure(waiting, s.follow(waiting, version))
		if time.Since(began) > 2*s.timeout {
			delay = firstRelist
		}
		if s.behind() {
			delay = min(delay, urgentRelist)
		}
		pause.For(waiting, delay+rand.N(delay)) // the loop checks ctx
		stop()
	}
}

// want asks for a list that begins after the call. One that is under way goes on, or a slow one might never finish.
func (s *source) want() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.wanted = time.Now()
	s.hurry()
}

// untilWanted returns a context that ends when a list is wanted that is later than the last attempt.
func (s *source) untilWanted(ctx context.Context, attempt time.Time) (context.Context, func()) {
	ctx, cancel := context.WithCancel(ctx)
	s.mu.Lock()
	defer s.mu.Unlock()
	s.hurry = cancel
	if s.wanted.After(attempt) {
		cancel()
	}
	return ctx, cancel
}

// behind reports whether a list is wanted, and has not come yet.
func (s *source) behind() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.wanted.After(s.listed)
}

// olderThan reports whether the cache may have objects from before a time. It has none of a kind that the cluster lacks.
func (s *source) olderThan(t time.Time) bool {
	missing := apierrors.IsNotFound(s.failures.last(s.what))
	s.mu.Lock()
	defer s.mu.Unlock()
	return !s.listed.IsZero() && s.listed.Before(t) && !missing
}

// follow applies the changes after a version, if there is one, until a watch breaks.
func (s *source) follow(ctx context.Context, version string) (err error) {
	for err == nil && version != "" {
		version, err = s.watch(ctx, version)
	}
	return err
}

func (s *source) request(options metav1.ListOptions) *rest.Request {
	if s.label != "" {
		options.LabelSelector = s.label + "=true"
	}
	return s.client.Get().Namespace(s.namespace).Resource(s.resource).VersionedParams(&options, metav1.ParameterCodec)
}

// list replaces the cache by the objects at a version that is no older than the call, and returns that version.
func (s *source) list(ctx context.Context) (version string, err error) {
	began := time.Now()
	var items []any
	for options := (metav1.ListOptions{Limit: pageSize}); version == "" || options.Continue != ""; {
		page, err := s.readPage(ctx, options, func(o runtime.Object) { items = append(items, s.keep(o)) })
		if err != nil {
			return "", err
		}
		version, options.Continue = page.GetResourceVersion(), page.GetContinue()
	}
	s.failures.logResult(ctx, s.what, nil)
	if err := s.replace(items, version, began); err != nil {
		return "", err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.listed = began
	return version, nil
}

func (s *source) readPage(ctx context.Context, options metav1.ListOptions, add func(runtime.Object)) (metav1.ListInterface, error) {
	ctx, cancel := context.WithTimeout(ctx, s.timeout)
	defer cancel()
	list, err := s.request(options).Do(ctx).Get()
	if err != nil {
		return nil, err
	}
	page, err := meta.ListAccessor(list)
	if err != nil || page.GetResourceVersion() == "" {
		return nil, errUnexpectedAnswer
	}
	return page, meta.EachListItemWithAlloc(list, func(o runtime.Object) error {
		if !s.expects(o) {
			return errUnexpectedAnswer
		}
		add(o)
		return nil
	})
}

// expects reports whether an object is of the source's kind, and not an error, for example.
func (s *source) expects(o runtime.Object) bool {
	return reflect.TypeOf(o) == reflect.TypeOf(s.example)
}

// replace makes the items the cache, and announces the differences.
func (s *source) replace(items []any, version string, began time.Time) error {
	before := map[string]string{} // versions by key
	for _, item := range s.cache.List() {
		before[keyOf(item)] = versionOf(item)
	}
	if err := s.cache.Replace(items, version); err != nil {
		return err
	}
	s.replaced(began)
	for _, item := range items {
		key := keyOf(item)
		if before[key] != versionOf(item) {
			s.changed(key, item)
		}
		delete(before, key)
	}
	for key := range before {
		s.changed(key, nil)
	}
	return nil
}

// watch applies the changes after a version. It returns the version to go on from, or "" unless the watch has run its full time.
func (s *source) watch(ctx context.Context, version string) (string, error) {
	began, length := time.Now(), watchTime+rand.N(watchTime).Truncate(time.Second)
	ctx, cancel := context.WithTimeout(ctx, length+s.timeout)
	defer cancel()
	options := metav1.ListOptions{Watch: true, ResourceVersion: version, AllowWatchBookmarks: true, TimeoutSeconds: new(int64(length.Seconds()))}
	stream, err := s.request(options).Watch(ctx)
	if err != nil {
		return "", err
	}
	defer stream.Stop()
	for event := range stream.ResultChan() {
		if !s.expects(event.Object) || s.apply(event) != nil {
			return "", nil // a failure that lasts shows in the next list
		}
		version = versionOf(event.Object)
	}
	if ctx.Err() != nil || time.Since(began) < length-time.Second {
		return "", nil
	}
	return version, nil
}

func (s *source) apply(event watch.Event) error {
	if event.Type == watch.Bookmark {
		s.cache.Bookmark(versionOf(event.Object))
		return nil
	}
	item := s.keep(event.Object)
	store, now := s.cache.Update, item
	if event.Type == watch.Deleted {
		store, now = s.cache.Delete, nil
	}
	if err := store(item); err != nil {
		return err
	}
	s.changed(keyOf(item), now)
	return nil
}

// logFailure logs the error of a request, if any. An expired version is no failure: a new list follows.
func (s *source) logFailure(ctx context.Context, err error) {
	if apierrors.IsNotFound(err) {
		err = fmt.Errorf("%w: the CRDs are missing: proxyfleet crds | kubectl apply --server-side -f -", err)
	}
	if err != nil && ctx.Err() == nil && !apierrors.IsResourceExpired(err) && !apierrors.IsGone(err) {
		s.failures.logResult(ctx, s.what, err)
	}
}

// filled reports whether the cache has had a list.
func (s *source) filled() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return !s.listed.IsZero()
}

// ready returns why the cache is not filled yet, or nil.
func (s *source) ready() error {
	if s.filled() {
		return nil
	}
	if err := s.failures.last(s.what); err != nil {
		return fmt.Errorf("%s cannot be read: %w", s.what, err)
	}
	return fmt.Errorf("%s are not read yet", s.what)
}

func keyOf(item any) string {
	key, _ := cache.MetaNamespaceKeyFunc(item) // what is in a cache has a key
	return key
}

func versionOf(item any) string {
	if o, ok := item.(metav1.Object); ok {
		return o.GetResourceVersion()
	}
	return ""
}
