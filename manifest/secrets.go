package manifest

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"sync"

	"github.com/proxyfleet/fleet/internal/list/logins"
	"github.com/proxyfleet/fleet/proxy"
)

// Secrets holds the Secrets of the set that an [Applier] applied last. Open the store with it, and give both to the
// applier.
type Secrets struct {
	mu       sync.Mutex
	secrets  map[proxy.Key]packedSecret
	logins   logins.Table
	watchers map[*secretsWatcher]bool
}

var _ proxy.Secrets = (*Secrets)(nil)

// NewSecrets returns an empty Secrets.
func NewSecrets() *Secrets {
	return &Secrets{secrets: map[proxy.Key]packedSecret{}, watchers: map[*secretsWatcher]bool{}}
}

// Get returns the Secret of that name, or an error that wraps [proxy.ErrSecretNotFound].
func (s *Secrets) Get(_ context.Context, namespace, name string) (proxy.Secret, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if login, ok := s.logins.Get(proxy.Key{Namespace: namespace, Name: name}); ok {
		return login, nil
	}
	found, ok := s.secrets[proxy.Key{Namespace: namespace, Name: name}]
	if !ok {
		return proxy.Secret{}, fmt.Errorf("%s/%s: %w", namespace, name, proxy.ErrSecretNotFound)
	}
	return found.unpack(), nil
}

// Watch calls fn with the name of each existing Secret, and then of each one that is added, changed or removed, until
// ctx ends. It always returns nil.
func (s *Secrets) Watch(ctx context.Context, fn func(namespace, name string)) error {
	w := s.attach()
	defer s.detach(w)
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-w.wake:
		}
		for _, k := range s.drain(w) {
			if ctx.Err() != nil {
				return nil
			}
			fn(k.Namespace, k.Name)
		}
	}
}

// secretsWatcher is the state of one call of Watch. The mutex of its Secrets guards it.
type secretsWatcher struct {
	pending map[proxy.Key]bool
	wake    chan struct{}
}

func (w *secretsWatcher) add(k proxy.Key) {
	w.pending[k] = true
	select {
	case w.wake <- struct{}{}:
	default: // it is awake already
	}
}

// attach begins a watch. It reports every Secret, because one may have changed since the caller read it.
func (s *Secrets) attach() *secretsWatcher {
	w := &secretsWatcher{pending: map[proxy.Key]bool{}, wake: make(chan struct{}, 1)}
	s.mu.Lock()
	defer s.mu.Unlock()
	for k := range s.secrets {
		w.add(k)
	}
	for _, k := range s.logins.Keys() {
		w.add(k)
	}
	s.watchers[w] = true
	return w
}

func (s *Secrets) detach(w *secretsWatcher) {
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.watchers, w)
}

func (s *Secrets) drain(w *secretsWatcher) []proxy.Key {
	s.mu.Lock()
	defer s.mu.Unlock()
	keys := slices.SortedFunc(maps.Keys(w.pending), proxy.Key.Compare)
	w.pending = map[proxy.Key]bool{} // a cleared map keeps its size
	return keys
}

// add adds or overwrites Secrets, and keeps the others.
func (s *Secrets) add(more map[proxy.Key]proxy.Secret) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for k, next := range more {
		if old, ok := s.secrets[k]; !ok || !old.equal(pack(next)) {
			s.secrets[k] = pack(next)
			s.notify(k)
		}
	}
}

// keepOnly removes the Secrets that a set does not have.
func (s *Secrets) keepOnly(set *Set) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for k := range s.secrets {
		if !set.hasSecret(k) {
			delete(s.secrets, k)
			s.notify(k)
		}
	}
}

// notify reports a change to all watchers. The caller holds the lock.
func (s *Secrets) notify(k proxy.Key) {
	for w := range s.watchers {
		w.add(k)
	}
}

// has reports whether a Secret exists with that content.
func (s *Secrets) has(k proxy.Key, want proxy.Secret) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	found, ok := s.secrets[k]
	return ok && found.equal(pack(want))
}

// changes returns the keys of the Secrets that a set adds, changes or omits.
func (s *Secrets) changes(set *Set) map[proxy.Key]bool {
	changed := map[proxy.Key]bool{}
	for k, next := range set.Secrets {
		if !s.has(k, next) {
			changed[k] = true
		}
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	for k := range s.secrets {
		if !set.hasSecret(k) {
			changed[k] = true
		}
	}
	return changed
}
