package health

import (
	"sync"
	"time"
)

// warningPause is the time between two warnings of one kind.
const warningPause = time.Minute

// throttle limits a warning that every probe could cause.
type throttle struct {
	mu   sync.Mutex
	last time.Time
}

// allow reports whether to warn now, which is at most once per warningPause.
func (t *throttle) allow() bool {
	now := time.Now()
	t.mu.Lock()
	defer t.mu.Unlock()
	if now.Sub(t.last) < warningPause {
		return false
	}
	t.last = now
	return true
}
