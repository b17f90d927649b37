package child

import (
	"context"
	"os"
	"sync"
	"sync/atomic"
	"syscall"
	"time"
)

// signalLag is how long after the end of a context the signal that has ended it may be noticed.
const signalLag = time.Second

// relay passes signals to a running child.
type relay struct {
	child       *os.Process
	witness     *witness
	running     sync.WaitGroup
	ended       chan struct{} // closed when the child has ended
	interrupted atomic.Bool   // a signal has asked the child to end
}

// forward passes signals on until the child has ended. None may reach it twice, because many crawlers take a second Ctrl-C as an
// order to quit without saving.
func (r *relay) forward(signals <-chan os.Signal) {
	for {
		select {
		case s := <-signals:
			if s == os.Interrupt || s == syscall.SIGTERM {
				r.interrupted.Store(true)
			}
			asked := r.witness
			r.witness = startWitness()
			if !asked.saw(s) || !inOwnGroup(r.child) {
				_ = r.child.Signal(s) // it may have just ended
			}
		case <-r.ended:
			return
		}
	}
}

// terminateAfter ends the child when ctx ends, unless a signal has asked for that: the child then takes the time that it needs.
func (r *relay) terminateAfter(ctx context.Context, grace time.Duration) {
	select {
	case <-r.ended:
		return
	case <-ctx.Done():
	}
	if r.endsWithin(signalLag) || r.interrupted.Load() {
		return
	}
	if r.child.Signal(syscall.SIGTERM) != nil || !r.endsWithin(grace) {
		_ = r.child.Kill()
	}
}

func (r *relay) endsWithin(d time.Duration) bool {
	select {
	case <-r.ended:
		return true
	case <-time.After(d):
		return false
	}
}
