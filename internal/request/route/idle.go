package route

import (
	"context"
	"errors"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/proxyfleet/fleet/internal/pause"
	"github.com/proxyfleet/fleet/internal/request/keeper"
	"github.com/proxyfleet/fleet/lease"
)

const (
	// poolAttribute marks the members of pools. The store has no use for the idleness of other leases.
	poolAttribute = "pool"
	// idleInterval is how often the holders are examined. A tunnel must have been silent for as long to be idle.
	idleInterval = 500 * time.Millisecond
	// maxFarewell is the size of the alerts with which both sides close a TLS connection.
	maxFarewell = 64
	// maxMarks bounds the leases of one call.
	maxMarks = 500
	// idleMemory is how long a router remembers the pauses in a target's tunnels, and that its store is too old.
	idleMemory = time.Minute
)

// idler is a session, or a tunnel without one. isIdle is safe for concurrent use.
type idler interface{ isIdle() bool }

// idleWatch tells the store which leases of sessions and tunnels are idle, so that pools buy no members for them.
type idleWatch struct {
	store lease.Idler // or nil
	wake  chan struct{}

	mu    sync.Mutex
	marks map[idler]*idleMark
}

// idleMark is what the store knows about one lease.
type idleMark struct {
	id   string
	idle bool // used by run only

	used, everUsed bool // a request has ended since the last pass, or at all
}

func newIdleWatch(c Config) *idleWatch {
	w := &idleWatch{wake: make(chan struct{}, 1), marks: map[idler]*idleMark{}}
	if c.Gateway {
		w.store, _ = c.Store.(lease.Idler)
	}
	return w
}

// hold records the lease of a holder, which is nil once it has none.
func (w *idleWatch) hold(h idler, l *keeper.Lease) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if delete(w.marks, h); w.store == nil || l == nil || l.Proxy.Attributes[poolAttribute] == "" {
		return
	}
	if w.marks[h] = (&idleMark{id: l.ID}); len(w.marks) == 1 {
		w.notify()
	}
}

// ended records the end of a session's last request. The first is reported at once, because a client may use each session only once.
func (w *idleWatch) ended(h idler) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if m := w.marks[h]; m != nil {
		if !m.everUsed {
			w.notify()
		}
		m.used, m.everUsed = true, true
	}
}

func (w *idleWatch) notify() {
	select {
	case w.wake <- struct{}{}:
	default:
	}
}

func (w *idleWatch) run(ctx context.Context) {
	var again <-chan time.Time
	for {
		select {
		case <-ctx.Done():
			return
		case <-w.wake:
		case <-again:
		}
		marks, used := w.snapshot()
		if again = nil; len(marks) == 0 {
			continue
		}
		rest := time.Duration(len(marks)) * restPerEntry
		switch err := w.send(ctx, changedMarks(marks, used)); {
		case errors.Is(err, lease.ErrNotSupported):
			rest = idleMemory
		case err != nil: // the keeper logs an outage of the store
			rest = storePause
		}
		again = time.After(idleInterval)
		pause.For(ctx, rest)
	}
}

// snapshot returns all marks, and which were used since the last call.
func (w *idleWatch) snapshot() (_ map[idler]*idleMark, used map[*idleMark]bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	used = map[*idleMark]bool{}
	for _, m := range w.marks {
		used[m], m.used = m.used, false
	}
	return maps.Clone(w.marks), used
}

// changedMarks returns what the store should learn about each mark.
func changedMarks(marks map[idler]*idleMark, used map[*idleMark]bool) map[*idleMark]bool {
	changed := map[*idleMark]bool{}
	for h, m := range marks {
		if idle := h.isIdle(); idle != m.idle || idle && used[m] {
			changed[m] = idle
		}
	}
	return changed
}

func (w *idleWatch) send(ctx context.Context, changed map[*idleMark]bool) error {
	ctx, cancel := context.WithTimeout(ctx, keeper.CallTimeout)
	defer cancel()
	for part := range slices.Chunk(slices.Collect(maps.Keys(changed)), maxMarks) {
		idle := make(map[string]bool, len(part))
		for _, m := range part {
			idle[m.id] = changed[m]
		}
		if err := w.store.SetIdle(ctx, idle); err != nil {
			return err
		}
		for _, m := range part {
			m.idle = changed[m]
		}
	}
	return nil
}

func (s *Session) isIdle() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	idle := int(s.routes.Load()) == len(s.tunnels)
	for t := range s.tunnels {
		idle = t.isIdle() && idle // each has to see its own pauses
	}
	return idle
}

// isIdle reports whether the tunnel has been silent for longer than the pauses after which tunnels to its target go on. Encryption
// hides whether a slow answer is still due, and a connection that is used every few seconds needs its place.
func (t *Tunnel) isIdle() bool {
	return t.notePause() >= max(idleInterval, t.route.rt.pauses.Get(t.route.request.Target))
}

// notePause returns for how long the tunnel has been silent, and remembers a pause that a message has ended since the last call.
func (t *Tunnel) notePause() time.Duration {
	sent, received := t.relay.Bytes()
	silent, moved := t.relay.Idle(), sent+received
	before, resumed := time.Duration(t.silent.Swap(int64(silent))), moved-t.moved.Swap(moved) > maxFarewell
	if resumed && idleInterval <= before && before < minIdle {
		longest := before + idleInterval
		t.route.rt.pauses.Set(t.route.request.Target, longest, idleMemory, func(known time.Duration) bool { return known <= longest })
	}
	return silent
}
