package proxy

import (
	"context"
	"fmt"
	"maps"
	"slices"
)

// Replace makes all the only proxies of a source: it declares each like [Memory.Put], and deletes the
// others like [Memory.Delete]. Readers see the whole change or, after an error, none of it. A failed
// journal that is no [BatchJournal] may keep a part, so call Replace again after a restart.
//
// Unless logins is nil, it resolves the references of these proxies in place of
// [MemoryConfig.Secrets]. The store keeps it only in memory. The caller must not change it afterwards.
func (m *Memory) Replace(ctx context.Context, source string, all map[Key]Declaration, logins *Logins) error {
	m.replacing.Lock()
	defer m.replacing.Unlock()

	before, err := m.Declared(ctx, source)
	if err != nil {
		return err
	}
	b, err := m.stageAll(source, before, all)
	if err != nil {
		return err
	}

	b.logins = make(map[Key]*Logins, len(all))
	for k := range all {
		b.logins[k] = logins
	}
	return m.commit(ctx, b)
}

// stageAll returns the writes of a Replace. No other write is under way.
func (m *Memory) stageAll(source string, before []Key, all map[Key]Declaration) (*batch, error) {
	m.writing.Lock()
	defer m.writing.Unlock()

	b := &batch{done: make(chan struct{})}
	for _, k := range slices.SortedFunc(maps.Keys(all), Key.Compare) {
		if err := all[k].validate(k); err != nil {
			return nil, err
		}
		old := m.table.get(k)
		r, err := m.declare(k, all[k], source)(old)
		if err != nil {
			return nil, fmt.Errorf("%v: %w", k, err)
		}
		if r != old {
			r.Version = m.nextVersion()
			b.add(r)
		}
	}

	for _, k := range before {
		if _, stays := all[k]; !stays {
			r := *m.table.get(k)
			r.Deleting = true
			r.Version = m.nextVersion()
			b.add(&r)
		}
	}
	return b, nil
}

// secretsOf returns the Secrets that resolve the references of a record, or nil.
func (m *Memory) secretsOf(p *Proxy) Secrets {
	m.mu.RLock()
	defer m.mu.RUnlock()
	if logins := m.logins[p.Key]; logins != nil {
		return logins
	}
	return m.cfg.Secrets
}
