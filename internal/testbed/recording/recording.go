// Package recording has test doubles that keep what happens to them.
package recording

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/proxyfleet/fleet/lease"
)

// Events is a list of lines in the order in which they were added. It may be used concurrently.
type Events struct {
	mu    sync.Mutex
	lines []string
}

// Add adds the words as one line.
func (e *Events) Add(words ...string) {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.lines = append(e.lines, strings.Join(words, " "))
}

// Addf adds a formatted line.
func (e *Events) Addf(format string, args ...any) { e.Add(fmt.Sprintf(format, args...)) }

// Write adds p as one line.
func (e *Events) Write(p []byte) (int, error) {
	e.Add(string(p))
	return len(p), nil
}

// Take returns the lines, and forgets them.
func (e *Events) Take() (lines []string) {
	e.mu.Lock()
	defer e.mu.Unlock()
	lines, e.lines = e.lines, nil
	return lines
}

// All returns the lines.
func (e *Events) All() []string {
	e.mu.Lock()
	defer e.mu.Unlock()
	return slices.Clone(e.lines)
}

// String returns the lines, separated by commas.
func (e *Events) String() string { return strings.Join(e.All(), ", ") }

// Store is a lease store that records its calls. While Down is set, it grants and admits nothing.
type Store struct {
	*lease.Memory
	Down                              atomic.Bool
	Grants, Admits, Faults, Successes Events
	proxies                           sync.Map // names, by lease
}

// Acquire records the proxy and the target of each lease.
func (s *Store) Acquire(ctx context.Context, r lease.Request) (lease.Grant, error) {
	if s.Down.Load() {
		return lease.Grant{}, lease.ErrNotReady
	}
	g, err := s.Memory.Acquire(ctx, r)
	for _, l := range g.Leases {
		s.proxies.Store(l.ID, l.Proxy.Name)
		s.Grants.Add(l.Proxy.Name, l.Target)
	}
	return g, err
}

// Admit records the target.
func (s *Store) Admit(ctx context.Context, id, target string, wait time.Duration) (bool, error) {
	s.Admits.Add(target)
	if s.Down.Load() {
		return false, lease.ErrNotReady
	}
	return s.Memory.Admit(ctx, id, target, wait)
}

// Report records the proxy, and for a fault also the outcome and the target.
func (s *Store) Report(ctx context.Context, id string, r lease.Report) error {
	if name, _ := s.proxies.Load(id); r.Outcome == lease.OK {
		s.Successes.Add(fmt.Sprint(name))
	} else {
		s.Faults.Add(fmt.Sprint(name), string(r.Outcome), r.Target)
	}
	return s.Memory.Report(ctx, id, r)
}
