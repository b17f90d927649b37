package lease

import "context"

// Idler is a [Store] that tells idle leases from work. A lease is idle while its holder keeps it for a session or a connection that
// carries no request. It still takes a place on its proxy, but no pool grows or stays awake for it.
type Idler interface {
	// SetIdle marks leases, by ID, as idle or as working again. A new lease is working. To mark a lease as idle says that it has
	// worked until now, so a repetition announces a request that fell between two calls. Unknown IDs are ignored, and a log does not
	// keep the marks. It is safe for concurrent use.
	//
	// The error is [ErrNotSupported] if a remote store is too old. After any other, the caller may repeat the call.
	SetIdle(ctx context.Context, idle map[string]bool) error
}

var _ Idler = (*Memory)(nil)

// SetIdle implements [Idler].
func (m *Memory) SetIdle(_ context.Context, idle map[string]bool) error {
	m.mu.Lock()
	defer m.unlock()
	now := m.advance()
	for id, is := range idle {
		if h := m.leases.findOpen(id); h != nil {
			h.idle, h.proxy.worked = is, now
		}
	}
	return nil
}

// working counts the leases that are not idle.
func working[T interface{ isIdle() bool }](leases []T) (n int) {
	for _, h := range leases {
		if !h.isIdle() {
			n++
		}
	}
	return n
}

func (h *held) isIdle() bool { return h.idle }
