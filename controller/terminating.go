package controller

import "github.com/proxyfleet/fleet/proxy"

// A namespace that is deleted loses its Secrets and Proxies in any order, and that takes minutes if they are thousands. The store
// has no right to read namespaces; it learns of the deletion from a refused Event. It then hides the Proxies that need no cleanup,
// so that the fleet writes no status and creates no instance for them.

// cacheVersion returns the version up to which the cache has seen all changes.
func (s *Store) cacheVersion() string {
	return s.objects.cache.LastStoreSyncResourceVersion()
}

// markTerminating marks the objects of a terminating namespace. The version is from before the refused request, which excludes
// the objects of a later namespace with the same name.
func (s *Store) markTerminating(namespace, version string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, o := range s.recent.list() {
		if o.Namespace != namespace || !reached(version, o.ResourceVersion) || s.terminating[o.key()] == o.UID {
			continue
		}
		s.terminating[o.key()] = o.UID
		for w := range s.watchers {
			w.add(o.key())
		}
	}
}

// unmark drops the mark of an object that is gone.
func (s *Store) unmark(k proxy.Key) {
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.terminating, k)
}

// hidden reports whether an object is no record of this fleet: it belongs to another, or only waits to go with its namespace.
func (s *Store) hidden(o *object) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.foreign(o) || s.terminating[o.key()] == o.UID && !o.finalizer()
}
