package route

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/proxyfleet/fleet/internal/pause"
	"github.com/proxyfleet/fleet/internal/request/keeper"
	"github.com/proxyfleet/fleet/lease"
)

const (
	// minIdle is how long a tunnel must have been idle before a waiting request may take its place.
	minIdle = 10 * time.Second
	// roomInterval is how long a request waits for the room that was made for it, and how often tunnels are examined meanwhile.
	roomInterval = 250 * time.Millisecond
	// paceGrace delays making room for a request that may only have to wait for its turn under a rule.
	paceGrace = time.Second
	// restPerEntry is the pause after a pass, for each holder and waiter. It bounds the share of a core that passes take.
	restPerEntry = 10 * time.Microsecond
)

// holder is a session, or a tunnel without one. Its methods are safe for concurrent use.
type holder interface {
	// idleness returns the lease that the holder can give up, or nil; how long it has been idle; and whether it has tunnels.
	idleness() (l *keeper.Lease, idle time.Duration, connected bool)
	// yield gives up the lease, if the holder is still idle.
	yield()
}

// room takes leases from idle holders while requests wait for capacity. The store passes them on in its own order.
type room struct {
	wake chan struct{}

	mu      sync.Mutex
	holders map[holder]struct{}
	waiters map[*waiter]struct{}
}

// waiter is a request that waits for capacity.
type waiter struct {
	selector map[string]string
	excluded []string
	target   string
	full     bool      // proxies are at capacity; otherwise only a lease for the target can be the obstacle, by a rule or as a trial
	kind     string    // equal for waiters that can use the same leases
	prefers  string    // the proxy of its session
	yielded  []string  // the proxies on which holders have yielded for it
	due      time.Time // when the next one may
}

// offer is an idle holder.
type offer struct {
	holder
	lease     *keeper.Lease
	proxy     string
	idle      time.Duration
	connected bool
}

func newRoom() *room {
	return &room{wake: make(chan struct{}, 1), holders: map[holder]struct{}{}, waiters: map[*waiter]struct{}{}}
}

func (r *room) add(h holder) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.holders[h] = struct{}{}
}

func (r *room) remove(h holder) {
	r.mu.Lock()
	defer r.mu.Unlock()
	delete(r.holders, h)
}

// enter adds a request that the store has refused. Its session may be nil.
func (r *room) enter(request lease.Request, refusal *lease.NoMatch, s *Session) *waiter {
	w := &waiter{selector: request.Selector, excluded: request.Exclude, target: request.Target}
	if w.full = refusal.AtCapacity > refusal.Paced && refusal.Eligible == 0; !w.full {
		w.due = time.Now().Add(paceGrace)
	}
	if s != nil {
		w.prefers = s.lastProxy()
	}
	w.kind = fmt.Sprintf("%q%q%q%t", w.selector, w.excluded, w.target, w.full)
	r.mu.Lock()
	r.waiters[w] = struct{}{}
	r.mu.Unlock()
	r.notify()
	return w
}

// leave removes a waiter, which may be nil.
func (r *room) leave(w *waiter) {
	if w != nil {
		r.mu.Lock()
		defer r.mu.Unlock()
		delete(r.waiters, w)
	}
}

// notify asks for a pass.
func (r *room) notify() {
	select {
	case r.wake <- struct{}{}:
	default:
	}
}

func (r *room) run(ctx context.Context) {
	var yielding sync.WaitGroup
	defer yielding.Wait()
	var again <-chan time.Time
	for {
		select {
		case <-ctx.Done():
			return
		case <-r.wake:
		case <-again:
		}
		waiters, holders := r.snapshot()
		if again = nil; len(waiters) == 0 {
			continue
		}
		for _, h := range match(waiters, offersOf(holders)) {
			yielding.Go(h.yield) // it may call the store
		}
		again = time.After(roomInterval)
		pause.For(ctx, time.Duration(len(waiters)+len(holders))*restPerEntry)
	}
}

func (r *room) snapshot() ([]*waiter, []holder) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if len(r.waiters) == 0 {
		return nil, nil
	}
	return slices.Collect(maps.Keys(r.waiters)), slices.Collect(maps.Keys(r.holders))
}

// offersOf returns the idle holders: first those without connections, and among equals the one that has been idle longest.
func offersOf(holders []holder) (offers []*offer) {
	for _, h := range holders {
		if l, idle, connected := h.idleness(); l != nil {
			offers = append(offers, &offer{h, l, l.Proxy.FullName(), idle, connected})
		}
	}
	slices.SortFunc(offers, func(a, b *offer) int {
		switch {
		case a.connected == b.connected:
			return cmp.Compare(b.idle, a.idle)
		case a.connected:
			return 1
		}
		return -1
	})
	return offers
}

// match returns a holder for each waiter that is due and can use one. The room may be useless, as on a proxy that the target has
// banned, so each time a waiter is due again after twice as long.
func match(waiters []*waiter, offers []*offer) (chosen []holder) {
	now, hopeless := time.Now(), map[string]bool{}
	for _, w := range waiters {
		if now.Before(w.due) || hopeless[w.kind] {
			continue
		}
		i := w.choose(offers)
		if hopeless[w.kind] = i < 0; i >= 0 {
			w.due = now.Add(roomInterval << len(w.yielded))
			chosen, w.yielded = append(chosen, offers[i].holder), append(w.yielded, offers[i].proxy)
			offers = slices.Delete(offers, i, i+1)
		}
	}
	return chosen
}

// choose returns the index of the best offer, or -1. After a useless one it prefers another proxy, and one that has served the target.
func (w *waiter) choose(offers []*offer) int {
	for _, better := range []func(*offer) bool{
		func(o *offer) bool { return len(w.yielded) == 0 && (w.prefers == "" || o.proxy == w.prefers) },
		func(o *offer) bool {
			return len(w.yielded) > 0 && o.lease.Target == w.target && !slices.Contains(w.yielded, o.proxy)
		},
		func(o *offer) bool { return !slices.Contains(w.yielded, o.proxy) },
	} {
		if i := slices.IndexFunc(offers, func(o *offer) bool { return better(o) && w.canUse(o) }); i >= 0 {
			return i
		}
	}
	return slices.IndexFunc(offers, w.canUse)
}

func (w *waiter) canUse(o *offer) bool {
	return lease.Demand{Selector: w.selector}.Matches(o.lease.Proxy.Attributes) &&
		(w.full || w.target == o.lease.Target) && !slices.Contains(w.excluded, o.proxy)
}
