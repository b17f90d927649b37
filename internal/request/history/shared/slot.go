// Package shared lets a lease store hold the history of its requests. Package lease cannot import package history, which builds on it.
package shared

import (
	"context"
	"sync"
	"time"
)

// Slot holds what the gateways and transports of one store share. It is safe for concurrent use.
type Slot struct {
	// Repeat returns the lease.Repeat of a target. It is nil if the rules are in another process.
	Repeat func(target string) string
	// NewSession reports whether the store has created the session of an open lease, and has had no success for it. A restored session may have
	// a login. It is nil if the sessions are in another process.
	NewSession func(lease string) bool
	// Sync waits until all changes of the store so far are durable. It is nil unless the store heeds [Slot.Batched].
	Sync func(context.Context) error
	// LoadReach, SaveReach, EndCaution and Unlearn are as in blame.Config. They are nil if the paces are in another process.
	LoadReach  func(target, part string) string
	SaveReach  func(target, part, text string)
	EndCaution func(target, part string)
	Unlearn    func(target, part string)
	// Cooling visits the cooldowns whose window lasts, in any order and with the store locked. It spares the status page a sorted copy
	// of them all. Longest counts those of one proxy, and returns the one that ends last. Suspended reports whether a proxy is.
	// All three are nil if the cooldowns are in another process.
	Cooling   func(visit func(proxy, target, outcome string, since, until time.Time))
	Longest   func(proxy string) (target string, until time.Time, count int)
	Suspended func(proxy string) bool

	once    sync.Once
	content any
}

// Content returns the content, which the first call creates.
func (s *Slot) Content(create func() any) any {
	s.once.Do(func() { s.content = create() })
	return s.content
}

type batchKey struct{ slot *Slot }

// Batched returns a context with which reports and releases do not wait for the log of the store. The caller calls Sync after the last.
func (s *Slot) Batched(ctx context.Context) context.Context {
	return context.WithValue(ctx, batchKey{s}, true)
}

// IsBatched reports whether ctx comes from Batched.
func (s *Slot) IsBatched(ctx context.Context) bool { return ctx.Value(batchKey{s}) != nil }

type briefKey struct{ slot *Slot }

// Brief returns a context whose grant is for one page or tunnel of another process. The lease is transient until it is renewed or the
// store stops, so that most pages cost no write.
func (s *Slot) Brief(ctx context.Context) context.Context {
	return context.WithValue(ctx, briefKey{s}, true)
}

// IsBrief reports whether ctx comes from Brief.
func (s *Slot) IsBrief(ctx context.Context) bool { return ctx.Value(briefKey{s}) != nil }
