package route

import (
	"context"
	"slices"
	"sync/atomic"
	"time"

	"github.com/proxyfleet/fleet/internal/request/blame"
)

// lastCall is for how long a route that has a failure to show still waits for a late answer. Many clients give up at 30 seconds.
const lastCall = 25 * time.Second

// stragglers are the exchanges of a route that are late. They go on beside its further attempts, because only the first answer
// shows whether the address was slow or the page. The zero value has none.
type stragglers struct {
	all      []*exchange
	answered context.Context // ends when first is set
	announce context.CancelFunc
	first    *atomic.Pointer[exchange]
}

func (s *stragglers) add(x *exchange) {
	if len(s.all) == 0 {
		s.answered, s.announce = context.WithCancel(context.Background())
		s.first = new(atomic.Pointer[exchange])
	}
	s.all = append(s.all, x)
	first, announce := s.first, s.announce
	go func() {
		if <-x.arrived; x.arrival.err != nil {
			x.attempt.release() // retries that kept their leases could wait for each other
		} else if first.CompareAndSwap(nil, x) {
			announce()
		}
	}()
}

func (s *stragglers) has(a *attempt) bool {
	return slices.ContainsFunc(s.all, func(x *exchange) bool { return x.attempt == a })
}

// done returns a channel that is closed at the first response.
func (s *stragglers) done() <-chan struct{} {
	if len(s.all) == 0 {
		return nil
	}
	return s.answered.Done()
}

// until returns a context that also ends at the first response.
func (s *stragglers) until(ctx context.Context) (context.Context, context.CancelFunc) {
	if len(s.all) == 0 {
		return ctx, func() {}
	}
	ctx, cancel := context.WithCancel(ctx)
	stop := context.AfterFunc(s.answered, cancel)
	return ctx, func() { stop(); cancel() }
}

// wait returns the first exchange with a response, or nil if all have failed or the time has come.
func (s *stragglers) wait(end <-chan time.Time) *exchange {
	for _, x := range s.all {
		select {
		case <-x.arrived:
			if x.arrival.err == nil {
				return x
			}
		case <-s.done():
			return s.first.Load()
		case <-end:
			return s.first.Load()
		}
	}
	return nil
}

// drop ends all exchanges but one.
func (s *stragglers) drop(except *exchange) {
	for _, x := range s.all {
		if x != except {
			x.abort()
		}
	}
	if len(s.all) > 0 {
		s.announce()
	}
	*s = stragglers{}
}

// patienceWith returns the time after which an exchange is late, or 0 for none. usual is what its target suggests, or 0.
func (r *Route) patienceWith(x *exchange, usual time.Duration) time.Duration {
	switch a := x.attempt; {
	case r.rt.cfg.Classify != nil, !mayOverlap(x.request):
		return 0
	case !a.Rotating:
		return usual << len(r.late.all)
	case usual == 0 && x.relayed(): // no tunnel shows whether the exit is alive
		return a.patience
	}
	return grown(usual, len(r.late.all))
}

// await returns the exchange whose result is next, which is x or a straggler. It returns nil if x is late: it has been connecting, or
// waiting for the response, for longer than the patience. A patience of 0 has no end.
func (r *Route) await(x *exchange, patience time.Duration) *exchange {
	for {
		var overdue <-chan time.Time
		if patience > 0 {
			overdue = time.After(patience - x.waited())
		}
		select {
		case <-x.arrived:
			return x
		case <-r.late.done():
			return r.late.first.Load()
		case <-overdue:
			if x.waited() >= patience {
				return nil
			}
		}
	}
}

// overtaken judges an exchange that is late as one that has met silence, and reports whether another attempt begins beside it.
func (r *Route) overtaken(x *exchange) bool {
	a := x.attempt
	a.Evidence, a.Late, a.Shed, a.unclear = blame.Refused, true, x.stage.Load() >= asking, true
	a.exitSuspect = a.Rotating
	r.judge()
	staying := r.request.Session != "" && x.sent.Load()
	if a.Rotating {
		staying = r.tiedTo(a)
	}
	if staying && a.fault == "" || !r.planRetry(a) {
		return false
	}
	r.late.add(x)
	return true
}

// leaveBehind ends the stragglers of a session that goes on at another address, because the answer must come from there.
func (r *Route) leaveBehind(next *attempt) {
	if r.request.Session == "" || len(r.late.all) == 0 {
		return
	}
	if first := r.late.all[0].attempt; next.Proxy != first.Proxy || first.Rotating && first.fault != "" {
		r.late.drop(nil)
	}
}

// prefer makes a straggler the last exchange in place of another. Those that were no faster have shown nothing.
func (r *Route) prefer(x, last *exchange) {
	for _, other := range append(r.late.all, last) {
		if other.attempt.Late {
			other.attempt.Evidence, other.attempt.Shed = blame.None, false
		}
	}
	if last != x {
		last.abort()
	}
	r.late.drop(x)
	r.excluded = slices.DeleteFunc(r.excluded, func(name string) bool { // its answer decides that
		return name == x.attempt.Proxy || name == x.attempt.lease.ID
	})
	r.attempts = append(slices.DeleteFunc(r.attempts, func(a *attempt) bool { return a == x.attempt }), x.attempt)
}

// awaitStragglers ends the stragglers when no further attempt has begun. It returns the one whose result replaces that of the last
// exchange, or nil.
func (r *Route) awaitStragglers(last *exchange) (x *exchange) {
	if len(r.late.all) == 0 {
		return nil
	}
	switch {
	case r.late.has(last.attempt):
		x = r.late.wait(nil)
	case !last.attempt.Evidence.Succeeded():
		x = r.late.wait(time.After(lastCall - time.Since(r.began)))
	}
	if x != nil {
		r.prefer(x, last)
	} else if r.late.has(last.attempt) { // all have failed
		x = last
	}
	if r.late.drop(x); x != nil {
		x.classify()
		r.judge()
	}
	return x
}
