package proxy

import (
	"context"
	"fmt"
	"strconv"
)

// edit returns the next state of a record, or old itself if nothing changes. It does not modify old, which is nil for an
// unknown key.
type edit func(old *Record) (*Record, error)

// write applies an edit, and returns a copy of the result once it is durable and visible.
func (m *Memory) write(ctx context.Context, k Key, e edit) (*Proxy, error) {
	m.replacing.RLock()
	defer m.replacing.RUnlock()

	r, wait, err := m.stage(k, e)
	if wait != nil {
		err = wait(ctx)
	}
	switch {
	case err != nil:
		return nil, fmt.Errorf("%v: %w", k, err)
	case r == nil:
		return nil, nil
	}
	return r.Proxy.Clone(), nil
}

// stage adds the result of an edit to a batch. If anything changes, the caller must call wait.
func (m *Memory) stage(k Key, e edit) (r *Record, wait func(context.Context) error, err error) {
	m.writing.Lock()
	defer m.writing.Unlock()
	// An edit must not build on a write that may still fail.
	for b := m.staged[k]; b != nil; b = m.staged[k] {
		m.writing.Unlock()
		<-b.done
		m.writing.Lock()
	}
	old := m.table.get(k)
	if r, err = e(old); err != nil || r == old {
		return r, nil, err
	}
	r.Version = m.nextVersion()
	b, wait := m.join()
	b.add(r)
	m.staged[k] = b
	return r, wait, nil
}

// nextVersion returns a new version. The caller holds m.writing.
func (m *Memory) nextVersion() string {
	m.seq++
	return m.life + "-" + strconv.FormatUint(m.seq, 10)
}

// join returns the batch for the next write, and a function that waits for its commit. The caller holds m.writing.
func (m *Memory) join() (*batch, func(context.Context) error) {
	if b := m.open; b != nil {
		return b, func(context.Context) error {
			<-b.done
			return b.err
		}
	}
	b, previous := &batch{done: make(chan struct{})}, m.last
	m.last = b
	if _, ok := m.cfg.Journal.(BatchJournal); ok {
		m.open = b
	}
	return b, func(ctx context.Context) error {
		if previous != nil {
			<-previous.done
		}
		return m.commit(ctx, b)
	}
}

// commit closes a batch to further writes, makes it durable, and then visible.
func (m *Memory) commit(ctx context.Context, b *batch) error {
	m.writing.Lock()
	m.open = nil
	m.writing.Unlock()

	b.err = b.writeTo(ctx, m.cfg.Journal)

	m.writing.Lock()
	defer m.writing.Unlock()
	for _, r := range b.save {
		delete(m.staged, r.Key)
	}
	for _, k := range b.remove {
		delete(m.staged, k)
	}
	if m.last == b {
		m.last = nil
	}
	if b.err == nil {
		m.publish(b)
	}
	close(b.done)
	return b.err
}

// publish shows a batch to readers and watchers.
func (m *Memory) publish(b *batch) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for k, logins := range b.logins {
		m.logins[k] = logins
		m.touch(k)
	}
	for _, r := range b.save {
		m.table.set(r)
		m.touch(r.Key)
	}
	for _, k := range b.remove {
		m.table.remove(k)
		delete(m.logins, k)
		m.touch(k)
	}
}
