// Package shared lets a lease store hold the history of its requests. Package lease cannot import package history, which builds on it.
package shared

import "sync"

// Slot holds what the gateways and transports of one store share. It is safe for concurrent use.
type Slot struct {
	// Repeat returns the lease.Repeat of a target. It is nil if the rules are in another process.
	Repeat func(target string) string

	once    sync.Once
	content any
}

// Content returns the content, which the first call creates.
func (s *Slot) Content(create func() any) any {
	s.once.Do(func() { s.content = create() })
	return s.content
}
