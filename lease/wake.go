package lease

import "time"

// wakeProxy wakes the waiters that any change of a proxy may concern.
func (wq *waitQueue) wakeProxy(p *member) {
	if wq.count == 0 {
		return
	}
	wq.offer(p)
	for _, q := range p.turns {
		wq.wake(q)
	}
	wq.wakeEach(wq.byAwaited[p.candidate.Key])
}

// wakeLoad wakes the waiters that a change of a proxy's leases may concern. What a session gets of its proxy differs from what others
// get only while that has a usage or a cooldown.
func (wq *waitQueue) wakeLoad(p *member, freed bool) {
	if freed {
		wq.offer(p)
	}
	if len(wq.byAwaited) > 0 && (len(p.usage) > 0 || p.exitsWithCooldowns() != [exitKinds]*exit{}) {
		wq.wakeEach(wq.byAwaited[p.candidate.Key])
	}
}

// wakeSession wakes the requests of a session.
func (wq *waitQueue) wakeSession(name string) { wq.wakeEach(wq.bySession[name]) }

func (wq *waitQueue) wakeEach(queues map[*queue]struct{}) {
	for q := range queues {
		wq.wake(q)
	}
}

// offer makes serve offer a proxy to the requests that it matches.
func (wq *waitQueue) offer(p *member) {
	if len(wq.byLane) > 0 && !p.offered {
		p.offered = true
		wq.offered = append(wq.offered, p)
	}
}

// wakeRequests wakes the requests for all targets.
func (wq *waitQueue) wakeRequests() {
	for target := range wq.byTarget {
		wq.wakePair(pair{target: target})
	}
}

// wakePair wakes the requests for a target, and its turns on a proxy.
func (wq *waitQueue) wakePair(p pair) {
	t := wq.byTarget[p.target]
	if t == nil {
		return
	}
	t.wakeAll = true
	wq.schedule(t)
	if p.proxy != nil && p.proxy.turns[p.target] != nil {
		wq.wake(p.proxy.turns[p.target])
	}
}

func (wq *waitQueue) wake(q *queue) {
	q.target.awake.Put(q)
	wq.schedule(q.target)
}

func (wq *waitQueue) schedule(t *targetQueues) {
	if !t.woken {
		t.woken = true
		wq.woken = append(wq.woken, t)
	}
}

// serve calls try with the waiters that may now have an answer, by ticket. If try answers one, it must remove it and report true.
// It may wake others.
func (wq *waitQueue) serve(now time.Time, try func(*waiter) bool) {
	for i := 0; ; i++ {
		for len(wq.offered) > 0 {
			last := len(wq.offered) - 1
			p := wq.offered[last]
			wq.offered[last], wq.offered, p.offered = nil, wq.offered[:last], false
			wq.serveProxy(p, now, try)
		}
		if i == len(wq.woken) {
			wq.woken = emptied(wq.woken)
			return
		}
		t := wq.woken[i]
		if t.wakeAll {
			for _, q := range t.requests {
				t.awake.Put(q)
			}
		}
		t.woken, t.wakeAll = false, false
		wq.serveTarget(t, ticket{round: wq.tickets + 1}.key(), now, try)
	}
}

// serveTarget tries the waiters of the awake queues up to the key of a ticket. While the rate allows none, they stay awake.
func (wq *waitQueue) serveTarget(t *targetQueues, until, now time.Time, try func(*waiter) bool) {
	for q := range t.awake.Until(until) {
		if wq.rates.delay(t.name, now) > 0 {
			return
		}
		if !try(q.head()) {
			t.awake.Drop(q)
		}
	}
}

// serveProxy tries the requests in the lanes of a proxy for as long as the proxy is free.
func (wq *waitQueue) serveProxy(p *member, now time.Time, try func(*waiter) bool) {
	var refused []*queue
	for p.node.IsFree("", now) {
		q := wq.oldest(p)
		if q == nil {
			break
		}
		if w := q.head(); !p.suits(&w.request, now) || !wq.tryInOrder(w, now, try) {
			wq.byLane[q.lane].Drop(inLane{q})
			refused = append(refused, q)
		}
	}
	for _, q := range refused {
		if q.waiters.Len() > 0 {
			wq.byLane[q.lane].Put(inLane{q})
		}
	}
}

// tryInOrder tries a request after the earlier waiters of its target that are awake. It may be answered as the repetition of one.
func (wq *waitQueue) tryInOrder(w *waiter, now time.Time, try func(*waiter) bool) bool {
	wq.serveTarget(w.queue.target, w.ticket.key().Add(-1), now, try)
	return !w.queue.startsWith(w) || try(w)
}

// oldest returns the queue with the earliest ticket in the lanes of a proxy, or nil.
func (wq *waitQueue) oldest(p *member) (oldest *queue) {
	for l := range p.node.Lanes {
		if queues := wq.byLane[l]; queues != nil {
			if q, ok := queues.First(); ok && (oldest == nil || q.Due().Before(oldest.Due())) {
				oldest = q.queue
			}
		}
	}
	return oldest
}
