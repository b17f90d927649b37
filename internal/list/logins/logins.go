// Package logins presents the credentials of the entries of sources as Secrets.
package logins

import (
	"maps"
	"slices"
	"sync"

	"github.com/proxyfleet/fleet/proxy"
	"github.com/proxyfleet/fleet/secret"
)

// Table holds credentials in memory. The zero value is empty. It is safe for concurrent use.
type Table struct {
	mu     sync.Mutex
	logins map[proxy.Key]login
}

type login struct{ username, password secret.Text }

// Set stores credentials, or removes them if both are empty. It reports whether they changed.
func (t *Table) Set(k proxy.Key, username, password secret.Text) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	switch old := t.logins[k]; {
	case old.username.Equal(username) && old.password.Equal(password):
		return false
	case username.IsZero() && password.IsZero():
		delete(t.logins, k)
	case t.logins == nil:
		t.logins = map[proxy.Key]login{k: {username, password}}
	default:
		t.logins[k] = login{username, password}
	}
	return true
}

// Get returns the Secret of an entry, if there is one.
func (t *Table) Get(k proxy.Key) (s proxy.Secret, ok bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	l, ok := t.logins[k]
	if ok {
		s.Labels = map[string]string{proxy.CredentialsLabel: "true"}
		s.Data = map[string]secret.Text{"username": l.username, "password": l.password}
	}
	return s, ok
}

// Keys returns the names of all Secrets.
func (t *Table) Keys() []proxy.Key {
	t.mu.Lock()
	defer t.mu.Unlock()
	return slices.Collect(maps.Keys(t.logins))
}
