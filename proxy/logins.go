package proxy

import (
	"context"
	"fmt"
	"sync"

	"github.com/proxyfleet/fleet/secret"
)

// Logins are [Secrets] in memory: the user names and passwords of proxies that a program declares itself. Give them to the store, as
// in [MemoryConfig]. The zero value is ready to use, and safe for concurrent use.
type Logins struct {
	mu       sync.Mutex
	logins   map[Key]login
	watchers map[*watcher]bool
}

type login struct{ user, password secret.Text }

var _ Secrets = (*Logins)(nil)

// Set adds or replaces a login, and returns the value for [Spec.Credentials]. Any proxy in the namespace of k may use it. A running
// fleet applies a new password by itself.
func (l *Logins) Set(k Key, user, password string) *Credentials {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.logins == nil {
		l.logins = map[Key]login{}
	}
	l.logins[k] = login{secret.New(user), secret.New(password)}
	l.notify(k)
	return &Credentials{SecretRef: CredentialsRef{Name: k.Name}}
}

// Delete removes a login, if it exists.
func (l *Logins) Delete(k Key) {
	l.mu.Lock()
	defer l.mu.Unlock()
	delete(l.logins, k)
	l.notify(k)
}

func (l *Logins) notify(k Key) {
	for w := range l.watchers {
		w.add(k)
	}
}

// Get implements [Secrets].
func (l *Logins) Get(_ context.Context, namespace, name string) (Secret, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	found, ok := l.logins[Key{namespace, name}]
	if !ok {
		return Secret{}, fmt.Errorf("%s/%s: %w", namespace, name, ErrSecretNotFound)
	}
	return Secret{
		Labels: map[string]string{CredentialsLabel: "true"},
		Data:   map[string]secret.Text{"username": found.user, "password": found.password},
	}, nil
}

// Watch implements [Secrets]. It always returns nil.
func (l *Logins) Watch(ctx context.Context, fn func(namespace, name string)) error {
	w := l.attach()
	w.deliver(ctx, func(k Key) { fn(k.Namespace, k.Name) })
	l.mu.Lock()
	defer l.mu.Unlock()
	delete(l.watchers, w)
	return nil
}

func (l *Logins) attach() *watcher {
	l.mu.Lock()
	defer l.mu.Unlock()
	w := newWatcher()
	for k := range l.logins {
		w.add(k)
	}
	if l.watchers == nil {
		l.watchers = map[*watcher]bool{}
	}
	l.watchers[w] = true
	return w
}
