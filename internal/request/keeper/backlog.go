package keeper

import (
	"context"
	"maps"
	"slices"
	"sync"
	"time"
)

const (
	// slowCall is the usual time of a call from which a store counts as slow. A call counts with at most slowestCall, so that one
	// pause of the process does not reach it.
	slowCall, slowestCall = 5 * time.Millisecond, 16 * time.Millisecond
	// maxBacklog bounds the calls in the background. Further ones make their callers wait.
	maxBacklog = 1024
)

// Backlog makes the calls of a slow store in the background, in their order for each lease. The callers of a fast store wait, which
// is cheaper, and keeps the next request from overtaking a release. The zero value is ready, and safe for concurrent use. A nil
// Backlog makes all callers wait.
type Backlog struct {
	mu    sync.Mutex
	usual time.Duration            // of the recent calls that could have been deferred
	last  map[string]chan struct{} // by lease; closed at the end of its last call
	calls int
}

// do makes a call after the earlier ones on its lease.
func (b *Backlog) do(id string, deferrable bool, call func()) {
	if b == nil {
		call()
		return
	}
	before, done, later := b.enter(id, deferrable)
	run := func() {
		if before != nil {
			<-before
		}
		began := time.Now()
		call()
		b.leave(id, done, deferrable, time.Since(began))
	}
	if later {
		go run()
	} else {
		run()
	}
}

// enter returns the end of the call before, which may be nil, and that of this one, which is nil if no other call must wait for it.
func (b *Backlog) enter(id string, deferrable bool) (before, done chan struct{}, later bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	before = b.last[id]
	later = deferrable && b.usual >= slowCall && b.calls < maxBacklog
	if !later && before == nil {
		return nil, nil, false
	}
	if b.last == nil {
		b.last = map[string]chan struct{}{}
	}
	done = make(chan struct{})
	b.last[id] = done
	b.calls++
	return before, done, later
}

func (b *Backlog) leave(id string, done chan struct{}, deferrable bool, took time.Duration) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if deferrable {
		b.usual += (min(took, slowestCall) - b.usual) / 4
	}
	if done == nil {
		return
	}
	if b.last[id] == done {
		delete(b.last, id)
	}
	b.calls--
	close(done)
}

// Flush waits for the calls so far, or until ctx ends.
func (b *Backlog) Flush(ctx context.Context) error {
	if b == nil {
		return nil
	}
	b.mu.Lock()
	pending := slices.Collect(maps.Values(b.last))
	b.mu.Unlock()
	for _, done := range pending {
		select {
		case <-done:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	return nil
}
