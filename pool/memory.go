package pool

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"sync"

	"github.com/proxyfleet/fleet/proxy"
)

// Memory is a [Declarer] in the memory of this process.
type Memory struct {
	save func(proxy.Key, *Pool) error

	mu    sync.Mutex
	pools map[proxy.Key]*Pool
}

var _ Declarer = (*Memory)(nil)

// NewMemory returns a store with some pools. Unless save is nil, it makes each change durable before that takes effect; a nil pool
// means a removal.
func NewMemory(save func(proxy.Key, *Pool) error, pools ...*Pool) *Memory {
	m := &Memory{save: save, pools: map[proxy.Key]*Pool{}}
	for _, p := range pools {
		m.pools[p.Key] = p.Clone()
	}
	return m
}

// Get returns a pool.
func (m *Memory) Get(_ context.Context, k proxy.Key) (*Pool, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if p := m.pools[k]; p != nil {
		return p.Clone(), nil
	}
	return nil, proxy.ErrNotFound
}

// List returns all pools.
func (m *Memory) List(context.Context) (all []*Pool, _ error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, p := range m.pools {
		all = append(all, p.Clone())
	}
	slices.SortFunc(all, func(a, b *Pool) int { return a.Compare(b.Key) })
	return all, nil
}

// Put declares a pool or replaces its spec.
func (m *Memory) Put(_ context.Context, k proxy.Key, s Spec, source string) error {
	if err := errors.Join(proxy.ValidateKey(k), Validate(s)); err != nil {
		return err
	}
	return m.write(k, func(p *Pool) (*Pool, error) {
		switch {
		case p == nil:
			p = &Pool{Key: k, Source: source}
		case p.Deleting:
			return nil, proxy.ErrTerminating
		case p.Source != source:
			return nil, proxy.ErrOtherSource
		}
		if s = s.Replacing(p.Spec); !reflect.DeepEqual(s, p.Spec) {
			p.Spec = s
			p.Generation++
		}
		return p, nil
	})
}

// Delete marks a pool as being deleted.
func (m *Memory) Delete(_ context.Context, k proxy.Key) error {
	return m.write(k, func(p *Pool) (*Pool, error) {
		if p != nil {
			p.Deleting = true
		}
		return p, nil
	})
}

// UpdateStatus writes the status.
func (m *Memory) UpdateStatus(_ context.Context, p *Pool) error {
	return m.write(p.Key, func(stored *Pool) (*Pool, error) {
		if err := compare(stored, p); err != nil {
			return nil, err
		}
		stored.Status = p.Status.Clone()
		return stored, nil
	})
}

// Remove ends the deletion of a pool.
func (m *Memory) Remove(_ context.Context, p *Pool) error {
	return m.write(p.Key, func(stored *Pool) (*Pool, error) { return nil, compare(stored, p) })
}

func compare(stored, read *Pool) error {
	switch {
	case stored == nil:
		return proxy.ErrNotFound
	case stored.Version != read.Version:
		return proxy.ErrConflict
	}
	return nil
}

// write stores what edit makes of a shallow copy of a pool. Nil stands for no pool.
func (m *Memory) write(k proxy.Key, edit func(*Pool) (*Pool, error)) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	p, err := edit(clone(m.pools[k]))
	if err != nil || reflect.DeepEqual(p, m.pools[k]) {
		return err
	}
	if p != nil {
		p.Version = rand.Text()
	}
	if m.save != nil {
		if err := m.save(k, p); err != nil {
			return fmt.Errorf("save the pool: %w", err)
		}
	}
	if m.pools[k] = p; p == nil {
		delete(m.pools, k)
	}
	return nil
}
