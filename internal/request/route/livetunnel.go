package route

import (
	"context"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"time"

	"github.com/proxyfleet/fleet/internal/network/forward"
	"github.com/proxyfleet/fleet/internal/recent"
	"github.com/proxyfleet/fleet/internal/request/keeper"
	"github.com/proxyfleet/fleet/internal/request/room"
)

const (
	// minIdle is how long a tunnel must have been idle before a waiting request may take its place.
	minIdle = 10 * time.Second
	// maxFarewell is the size of the alerts with which both sides close a TLS connection.
	maxFarewell = 64
	// pauseMemory is how long a router remembers the pauses in a target's tunnels.
	pauseMemory = time.Minute
	// returnIdle is the pause in which a tunnel is closed whose fallback proxy is no longer needed.
	returnIdle = time.Second
	// returnGrace is how long such a tunnel gets to pause, at least. After that its next request ends it, and the client must repeat that.
	returnGrace = 10 * time.Second
	// maxWarned bounds the targets for which a warning is logged.
	maxWarned = 1024
)

// tunnelTable is what the tunnels of a router share. It is safe for concurrent use.
type tunnelTable struct {
	relays forward.Tunnels
	pauses recent.Map[string, time.Duration] // the longest after which a tunnel has gone on, by target
	turns  recent.Map[string, bool]          // the targets for which a client takes turns itself
	warned targetSet                         // the paced targets with tunnels of HTTP/2
}

// liveTunnel is the side of an open tunnel that other goroutines see. It tells them whether the tunnel is idle, and lets them close
// it. It implements [room.Holder] and [room.Idler].
type liveTunnel struct {
	relay        *forward.Tunnel
	lease        *keeper.Lease
	target, host string
	table        *tunnelTable
	stopWaiting  context.CancelFunc // ends the wait of a request inside it

	multiplexed atomic.Bool // its client has offered HTTP/2
	stopped     atomic.Bool
	overdue     atomic.Bool  // its next request ends it
	silent      atomic.Int64 // its silence at the last call of notePause
	moved       atomic.Int64 // its bytes at that time
}

func (t *liveTunnel) stop() {
	t.stopped.Store(true)
	t.relay.HangUp()
	t.stopWaiting()
}

func (t *liveTunnel) Idleness() (l *keeper.Lease, idle time.Duration, connected bool) {
	idle = t.relay.Idle()
	if idle < minIdle || t.stopped.Load() {
		return nil, 0, true
	}
	return t.lease, idle, true
}

func (t *liveTunnel) Yield() {
	if l, _, _ := t.Idleness(); l != nil {
		t.stop()
	}
}

// IsIdle reports whether the tunnel has been silent for longer than the pauses after which tunnels to its target go on. Encryption
// hides whether a slow answer is still due, and a connection that is used every few seconds needs its place.
func (t *liveTunnel) IsIdle() bool {
	silent := t.notePause()
	return silent >= max(room.Interval, t.table.pauses.Get(t.target))
}

// notePause returns for how long the tunnel has been silent, and remembers a pause that a message has ended since the last call.
func (t *liveTunnel) notePause() time.Duration {
	sent, received := t.relay.Bytes()
	silent, moved := t.relay.Idle(), sent+received
	before := time.Duration(t.silent.Swap(int64(silent)))
	resumed := moved-t.moved.Swap(moved) > maxFarewell
	if resumed && room.Interval <= before && before < minIdle {
		longest := before + room.Interval
		t.table.pauses.Set(t.target, longest, pauseMemory, func(known time.Duration) bool { return known <= longest })
	}
	return silent
}

// watchFallback ends a tunnel through a fallback proxy when the regular proxies work again and the store drains its lease: at
// its next pause, or after a grace period at its next request. Calling stop ends the watch.
func (t *liveTunnel) watchFallback() (stop func()) {
	if !t.lease.Fallback {
		return func() {}
	}
	done := make(chan struct{})
	go func() {
		ticker := time.NewTicker(returnIdle / 4)
		defer ticker.Stop()
		grace, needed := returnGrace+rand.N(2*returnGrace), time.Now() // the first tunnel to return may show that the others must stay
		for {
			select {
			case <-done:
				return
			case now := <-ticker.C:
				if !t.lease.IsDraining() {
					needed = now
				} else if t.relay.Idle() >= returnIdle {
					t.stop()
				}
				t.overdue.Store(now.Sub(needed) > grace)
			}
		}
	}()
	return func() { close(done) }
}

// targetSet is a bounded set of targets. The zero value is ready, and safe for concurrent use.
type targetSet struct {
	mu      sync.Mutex
	targets map[string]bool
}

// add reports whether the target is new, and there was room for it.
func (s *targetSet) add(target string) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.targets[target] || len(s.targets) >= maxWarned {
		return false
	}
	if s.targets == nil {
		s.targets = map[string]bool{}
	}
	s.targets[target] = true
	return true
}
