package fleet

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/proxyfleet/fleet/provider"
	"github.com/proxyfleet/fleet/proxy"
	"github.com/proxyfleet/fleet/secret"
)

// t0 is when a bubble begins.
var t0 = time.Date(2000, 1, 1, 0, 0, 0, 0, time.UTC)

// one is the proxy that most tests are about.
var one = proxy.Key{Namespace: "default", Name: "one"}

// hasher hashes for all tests of this package; it may be used concurrently, and its cache saves time.
var hasher = NewHasher("test")

// journal records events in order.
type journal struct {
	mu    sync.Mutex
	lines []string
}

func (j *journal) note(format string, args ...any) {
	j.mu.Lock()
	defer j.mu.Unlock()
	j.lines = append(j.lines, fmt.Sprintf(format, args...))
}

// take returns what happened since the last take.
func (j *journal) take() []string {
	j.mu.Lock()
	defer j.mu.Unlock()
	lines := j.lines
	j.lines = nil
	return lines
}

// failure is an error of a provider.
func failure(op string, class provider.Class) *provider.Error {
	return &provider.Error{Op: op, Class: class, Err: errors.New("no luck")}
}

// cloud is a provider whose answers a test supplies.
type cloud struct {
	provider.Provider
	create func(context.Context, provider.Request) (provider.Instance, error)
	get    func(context.Context) (provider.Instance, error) // nil: not found
}

func (*cloud) Plan(r provider.Request) (string, error) { return r.Name, nil }

func (c *cloud) Create(ctx context.Context, r provider.Request) (provider.Instance, error) {
	return c.create(ctx, r)
}

func (c *cloud) Get(ctx context.Context, _ provider.Ref) (provider.Instance, error) {
	if c.get != nil {
		return c.get(ctx)
	}
	return provider.Instance{}, failure("get", provider.ErrNotFound)
}

// secrets are Secrets in memory, in one namespace and labelled for both uses.
type secrets struct {
	mu    sync.Mutex
	data  map[string]map[string]secret.Text
	wakes []chan struct{}
}

// put sets the data of a Secret. Nil removes it.
func (s *secrets) put(name string, data map[string]string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.data == nil {
		s.data = map[string]map[string]secret.Text{}
	}
	s.data[name] = nil
	for k, v := range data {
		if s.data[name] == nil {
			s.data[name] = map[string]secret.Text{}
		}
		s.data[name][k] = secret.New(v)
	}
	for _, wake := range s.wakes {
		select {
		case wake <- struct{}{}:
		default: // it is awake already
		}
	}
}

func (s *secrets) Get(_ context.Context, _, name string) (proxy.Secret, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.data[name] == nil {
		return proxy.Secret{}, proxy.ErrSecretNotFound
	}
	labels := map[string]string{proxy.CloudInitLabel: "true", proxy.CredentialsLabel: "true"}
	return proxy.Secret{Labels: labels, Data: s.data[name]}, nil
}

func (s *secrets) Watch(ctx context.Context, fn func(namespace, name string)) error {
	wake := make(chan struct{}, 1)
	s.mu.Lock()
	s.wakes = append(s.wakes, wake)
	s.mu.Unlock()
	for {
		s.mu.Lock()
		names := slices.Sorted(maps.Keys(s.data))
		s.mu.Unlock()
		for _, name := range names {
			fn(one.Namespace, name)
		}
		select {
		case <-ctx.Done():
			return nil
		case <-wake:
		}
	}
}

// unreadable is a store that fails for a while.
type unreadable struct {
	proxy.Store
	until time.Time
}

var errUnreadable = errors.New("the disk is on fire")

func (s unreadable) Get(ctx context.Context, k proxy.Key) (*proxy.Proxy, error) {
	if time.Now().Before(s.until) {
		return nil, errUnreadable
	}
	return s.Store.Get(ctx, k)
}
