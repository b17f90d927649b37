package controller

import (
	"context"
	"errors"
	"reflect"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/watch"
	"k8s.io/client-go/tools/cache"
)

var errWatchBroken = errors.New("the watch has broken")

// round is the life of one [cache.Reflector]: a list, and the watches after it until one breaks. It is the reflector's client, and
// its store, which passes the objects on to the cache of the source.
type round struct {
	source *source
	began  time.Time
	end    func() // ends the context of run

	listed    time.Time // when the list had arrived
	due       time.Time // when the API server is to end the last watch; zero before the first
	stopWatch func()    // releases the deadline of that watch
}

// run returns when the list fails, a watch breaks or ctx ends. It returns the time since the list, or 0 without one.
func (r *round) run(ctx context.Context) (watched time.Duration) {
	r.stopWatch = func() {}
	defer func() { r.stopWatch() }()
	client := plainLists{&cache.ListWatch{ListWithContextFunc: r.list, WatchFuncWithContext: r.watch}}
	reflector := cache.NewReflectorWithOptions(client, r.source.example, r, cache.ReflectorOptions{Name: r.source.what})
	reflector.WatchListPageSize = pageSize
	if err := reflector.ListAndWatchWithContext(ctx); errors.Is(err, errUnexpectedAnswer) { // requests that fail are logged where they are made
		r.source.logFailure(ctx, err)
	}
	if r.listed.IsZero() {
		return 0
	}
	return time.Since(r.listed)
}

// plainLists keeps a reflector from streaming its list through a watch, which may hang while lists are answered.
type plainLists struct{ *cache.ListWatch }

// IsWatchListSemanticsUnSupported is what a reflector asks its client.
func (plainLists) IsWatchListSemanticsUnSupported() bool { return true }

// list reads a page of the objects at a version that is no older than the round.
func (r *round) list(ctx context.Context, options metav1.ListOptions) (runtime.Object, error) {
	options.ResourceVersion = "" // a reflector would accept any
	limited, cancel := context.WithTimeout(ctx, r.source.timeout)
	defer cancel()
	list, err := r.source.request(options).Do(limited).Get()
	if page, ok := list.(metav1.ListInterface); err == nil && (!ok || page.GetResourceVersion() == "") {
		err = errUnexpectedAnswer
	}
	r.source.logFailure(ctx, err)
	return list, err
}

// watch begins the first watch, or continues one that the API server has ended on time.
func (r *round) watch(ctx context.Context, options metav1.ListOptions) (watch.Interface, error) {
	r.stopWatch()
	if late := time.Since(r.due); !r.due.IsZero() && (late < -time.Second || late >= r.source.timeout) {
		return nil, errWatchBroken
	}
	r.due = time.Now().Add(time.Duration(*options.TimeoutSeconds) * time.Second)
	limited, cancel := context.WithDeadline(ctx, r.due.Add(r.source.timeout))
	r.stopWatch, options.Watch = cancel, true
	stream, err := r.source.request(options).Watch(limited)
	if err != nil {
		r.source.logFailure(ctx, err)
		return nil, errWatchBroken // after some errors a reflector would try the same version again
	}
	return stream, nil
}

// Replace implements [cache.ReflectorStore].
func (r *round) Replace(items []any, version string) error {
	s := r.source
	for i, item := range items {
		if reflect.TypeOf(item) != reflect.TypeOf(s.example) { // a reflector checks only the objects of watches
			return errUnexpectedAnswer
		}
		items[i] = s.keep(item.(runtime.Object))
	}
	s.failures.logResult(context.Background(), s.what, nil)
	r.listed = time.Now()
	defer s.endWhenWanted(r.began, r.end)
	return s.replace(items, version, r.began)
}

// Add implements [cache.ReflectorStore].
func (r *round) Add(o any) error { return r.Update(o) }

// Update implements [cache.ReflectorStore].
func (r *round) Update(o any) error {
	item := r.source.keep(o.(runtime.Object))
	defer r.source.changed(keyOf(item), item)
	return r.source.cache.Update(item)
}

// Delete implements [cache.ReflectorStore].
func (r *round) Delete(o any) error {
	item := r.source.keep(o.(runtime.Object))
	defer r.source.changed(keyOf(item), nil)
	return r.source.cache.Delete(item)
}

// Bookmark implements [cache.ReflectorBookmarkStore].
func (r *round) Bookmark(version string) error {
	r.source.cache.Bookmark(version)
	return nil
}

// Resync implements [cache.ReflectorStore].
func (*round) Resync() error { return nil }
