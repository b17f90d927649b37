package controller

import (
	"maps"
	"sync"
	"time"

	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/resourceversion"
	"k8s.io/client-go/tools/cache"

	"github.com/proxyfleet/fleet/proxy"
)

// recent overlays the cache with responses of the API server, so that a read is never older than a write of this process. It
// drops a response once the cache has caught up.
type recent struct {
	cache cache.Indexer // of *object

	mu      sync.Mutex
	answers map[proxy.Key]answer
}

// answer is what is known of a key from a version on.
type answer struct {
	version string
	noted   time.Time
	uid     types.UID
	object  *object // nil: the object of that UID is gone
}

func newRecent(c cache.Indexer) *recent { return &recent{cache: c, answers: map[proxy.Key]answer{}} }

// note remembers an object that the API server answered with.
func (r *recent) note(o *object) {
	r.remember(o.key(), answer{version: o.ResourceVersion, uid: o.UID, object: o})
}

// noteGone records that an object is absent as of a resource version.
func (r *recent) noteGone(o *object, version string) {
	r.remember(o.key(), answer{version: version, uid: o.UID})
}

func (r *recent) remember(k proxy.Key, a answer) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if old, ok := r.answers[k]; ok && reached(old.version, a.version) && old.version != a.version {
		return // answers to concurrent requests may come in any order
	}
	a.noted = time.Now()
	r.answers[k] = a
	r.getLocked(k)
}

// forget drops the answers from before a list that the cache now has. After a restore of etcd it might never reach their versions.
func (r *recent) forget(listed time.Time) {
	r.mu.Lock()
	defer r.mu.Unlock()
	maps.DeleteFunc(r.answers, func(_ proxy.Key, a answer) bool { return a.noted.Before(listed) })
}

// get returns the newest known state of a key, nil when there is no object.
func (r *recent) get(k proxy.Key) *object {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.getLocked(k)
}

// list returns the newest known state of all keys.
func (r *recent) list() []*object {
	r.mu.Lock()
	defer r.mu.Unlock()
	cached := r.cache.List()
	all := make([]*object, 0, len(cached)+len(r.answers))
	for _, o := range cached {
		if _, ok := r.answers[o.(*object).key()]; !ok {
			all = append(all, o.(*object))
		}
	}
	for k := range r.answers {
		if o := r.getLocked(k); o != nil {
			all = append(all, o)
		}
	}
	return all
}

// getLocked is get with the lock held.
func (r *recent) getLocked(k proxy.Key) *object {
	a, ok := r.answers[k]
	seen := r.cache.LastStoreSyncResourceVersion() // before the object: it is no older
	var cached *object
	if item, there, err := r.cache.GetByKey(k.String()); err == nil && there {
		cached = item.(*object)
	}
	if ok && !a.overtaken(cached, seen) {
		return a.object
	}
	delete(r.answers, k)
	return cached
}

// overtaken reports whether the cache, which holds cached and has seen all versions up to seen, is as new as the answer.
func (a answer) overtaken(cached *object, seen string) bool {
	switch {
	case cached == nil:
		return reached(seen, a.version)
	case a.object == nil && cached.UID == a.uid:
		return false
	}
	return reached(cached.ResourceVersion, a.version)
}

// reached reports whether version is at least other. Versions that cannot be ordered must be equal.
func reached(version, other string) bool {
	order, err := resourceversion.CompareResourceVersion(version, other)
	if err != nil {
		return version == other
	}
	return order >= 0
}
