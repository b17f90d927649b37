package route

import (
	"context"
	"net/http"
	"slices"
	"sync/atomic"
	"time"

	"github.com/proxyfleet/fleet/internal/request/blame"
)

// lastCall is for how long a client is likely to wait. Many give up at 30 seconds.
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
		<-x.arrived
		if !x.decides() {
			x.attempt.release() // retries that kept their leases could wait for each other
		} else if first.CompareAndSwap(nil, x) {
			announce()
		}
	}()
}

// decides reports whether an exchange that has arrived ends the wait for the others: it has a response, or none of them may send.
func (x *exchange) decides() bool { return x.arrival.err == nil || x.isOnlySender() }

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

// wait returns the first exchange with a response, or nil if all have failed.
func (s *stragglers) wait() *exchange {
	for _, x := range s.all {
		select {
		case <-x.arrived:
			if x.decides() {
				return x
			}
		case <-s.done():
			return s.first.Load()
		}
	}
	return nil
}

// drop ends all exchanges but one.
func (s *stragglers) drop(except *exchange) {
	for _, x := range s.all {
		if x.attempt.pending = false; x != except {
			x.abort()
		}
	}
	if len(s.all) > 0 {
		s.announce()
	}
	*s = stragglers{}
}

// besidePage bounds a call of the history that a page may be waiting behind.
func besidePage(ctx context.Context) (context.Context, context.CancelFunc) {
	return context.WithTimeout(ctx, time.Second/4)
}

// patienceWith returns the time after which an exchange is late, or 0 for none. usual is what its target suggests, or 0.
func (r *Route) patienceWith(x *exchange, usual time.Duration) time.Duration {
	switch a := x.attempt; {
	case r.rt.cfg.Classify != nil, !mayOverlap(x.request), r.follows != "" && !a.Rotating:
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

// overtaken reports whether another attempt begins beside an exchange that is late. That is no refusal yet.
func (r *Route) overtaken(x *exchange) bool {
	if x.permits.areTaken() {
		return false
	}
	a := x.attempt
	a.Evidence, a.late, a.pending, a.Shed, a.unclear = blame.Unanswered, true, true, x.stage.Load() >= asking, true
	a.exitSuspect = a.Rotating
	staying := r.request.Session != "" && x.sent.Load()
	if a.Rotating {
		staying = r.tiedTo(a)
	}
	if staying || !r.plan(x.request.Context(), a) {
		return false
	}
	r.late.add(x)
	return true
}

// noteSilence applies the end of an exchange to the stragglers. They count as refused only if it has got the page in the usual time.
// If the client has tired of waiting for it, it is compared like a refusal itself.
func (r *Route) noteSilence(x *exchange, patience time.Duration) {
	a := x.attempt
	switch {
	case x.failure != nil && x.failure.By == Client && ended(x.request.Context()) && time.Since(x.began) >= max(min(patience, givenUpAfter), promptEnd):
		if r.compares() && !a.Rotating && len(r.late.all) == 0 {
			silent := r.answer(a)
			silent.Evidence, silent.Shed = blame.Unanswered, true
			r.compare(x.request.Context(), a, silent)
		}
	case a.Evidence.Succeeded() && a.status < http.StatusBadRequest:
		if a.took >= patience {
			r.excuseStragglers()
		}
		r.late.drop(nil)
	case x.isOnlySender():
		r.excuseStragglers()
		r.late.drop(nil)
	}
}

// excuseStragglers notes that they were no slower than the page is.
func (r *Route) excuseStragglers() {
	for _, x := range r.late.all {
		x.attempt.Evidence, x.attempt.Shed = blame.None, false
	}
}

// leaveBehind ends the stragglers of a session that goes on at another address, because the answer must come from there.
func (r *Route) leaveBehind(next *attempt) {
	if r.request.Session == "" || len(r.late.all) == 0 || r.late.all[0].permits.areTaken() {
		return
	}
	if first := r.late.all[0].attempt; next.Proxy != first.Proxy || first.Rotating && first.fault != "" {
		r.late.drop(nil)
	}
}

// prefer makes a straggler the last exchange in place of another. Those that were no faster have shown nothing.
func (r *Route) prefer(x, last *exchange) {
	if r.excuseStragglers(); last.attempt.pending {
		last.attempt.Evidence, last.attempt.pending = blame.None, false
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

// awaitStragglers ends the stragglers when no further attempt has begun, and the last one has got no page. It returns the one whose
// result replaces that of the last exchange, or nil. The client thus gets no worse an answer than it would have without the last.
func (r *Route) awaitStragglers(ctx context.Context, last *exchange) *exchange {
	if len(r.late.all) == 0 {
		return nil
	}
	x := r.late.wait()
	if x != nil {
		r.prefer(x, last)
	} else if last.attempt.pending { // all have failed
		x = last
	}
	if r.late.drop(x); x != nil {
		x.classify()
	}
	r.judge(ctx)
	return x
}
