package route

import (
	"context"
	"time"
)

// maxSlotWait bounds the wait for a slot. The holders may be tunnels or streams, which do not end by themselves.
const maxSlotWait = 10 * time.Second

// slots are the uses of a proxy with [lease.Endpoint.MaxConnections]. The pool guards them.
type slots struct {
	users   int                 // exchanges and tunnels, waiting ones included
	tokens  chan struct{}       // has an element for each user within the limit
	drained map[*slot]*exchange // see slot.markDrained
}

// slot is the place of one exchange or tunnel. It is nil if the proxy has no limit.
type slot struct {
	pool  *pool
	proxy string
	limit int
	token chan struct{} // where it has put a token, or nil
}

// occupy counts the connection of an attempt. Its lease is within the limit, so only an attempt that shares that has to wait.
func (p *pool) occupy(ctx context.Context, a *attempt, wait time.Duration) *slot {
	limit := a.lease.Proxy.MaxConnections
	if limit <= 0 {
		return nil
	}
	s := &slot{pool: p, proxy: a.Proxy, limit: limit}
	tokens := s.enter()
	select {
	case tokens <- struct{}{}:
		s.token = tokens
		return s
	default:
	}
	if wait > 0 {
		select {
		case tokens <- struct{}{}:
			s.token = tokens
		case <-time.After(wait):
		case <-ctx.Done():
		}
	}
	return s
}

// slotWait returns how long an exchange of the route waits for a slot.
func (r *Route) slotWait() time.Duration {
	if r.session == nil {
		return 0
	}
	return maxSlotWait
}

func (s *slot) enter() (tokens chan struct{}) {
	p := s.pool
	p.mu.Lock()
	defer p.mu.Unlock()
	all := p.slots[s.proxy]
	if all == nil {
		all = &slots{drained: map[*slot]*exchange{}}
		p.slots[s.proxy] = all
	}
	if cap(all.tokens) != s.limit {
		all.tokens = make(chan struct{}, s.limit)
	}
	all.users++
	return all.tokens
}

// makeRoom closes unused connections before a new one is dialed.
func (s *slot) makeRoom() {
	if s == nil {
		return
	}
	p := s.pool
	p.mu.Lock()
	defer p.mu.Unlock()
	all := p.slots[s.proxy]
	p.trim(s.proxy, lessSpare(s.limit)-all.users)
	if all.users > s.limit {
		for _, x := range all.drained {
			x.link.interrupt(x)
		}
		clear(all.drained)
	}
}

// lessSpare leaves one connection of a limit for probes, and for one whose close the proxy has not seen yet.
func lessSpare(limit int) int { return max(limit-1, 1) }

// markDrained lets makeRoom close a link from which nothing more is read. A refused exchange outlasts its lease while its retry waits.
func (s *slot) markDrained(x *exchange) {
	if s == nil {
		return
	}
	s.pool.mu.Lock()
	defer s.pool.mu.Unlock()
	if all := s.pool.slots[s.proxy]; all != nil {
		all.drained[s] = x
	}
}

// release must be called once.
func (s *slot) release() {
	if s == nil {
		return
	}
	p := s.pool
	p.mu.Lock()
	defer p.mu.Unlock()
	all := p.slots[s.proxy]
	delete(all.drained, s)
	all.users--
	if all.users == 0 {
		delete(p.slots, s.proxy)
	}
	if s.token != nil {
		<-s.token
	}
}
