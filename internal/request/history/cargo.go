package history

import "slices"

// A longer queue is worth a call of its own. A request for a lease must stay within the 64 KiB of a server.
const (
	maxCargoEvents = 256
	maxCargoBytes  = 24 << 10
)

// cargo is queued events that travel with a rider, so that a busy client makes one call for each page. They belong to closed
// visits: nothing waits behind them, and a server that gets the call twice has forgotten these visits.
type cargo struct {
	events []queued
	sent   chan reply // closed by unload
}

// load takes the events that a rider can carry from the queue, or returns nil. The caller calls unload after its call.
func (l *Link) load() *cargo {
	l.mu.Lock()
	defer l.mu.Unlock()
	closed := l.closedVisits()
	var events []queued
	size := 0
	for i := 0; len(closed) > 0 && i < len(l.queue); i++ {
		if q := l.queue[i]; closed[q.event.Visit] {
			events = append(events, q)
			size += len(q.text)
		}
	}
	if events == nil || size > maxCargoBytes {
		return nil
	}
	l.queue = slices.DeleteFunc(l.queue, func(q queued) bool { return closed[q.event.Visit] })
	c := &cargo{events: events, sent: make(chan reply)}
	l.carried[c] = struct{}{}
	return c
}

// closedVisits returns the visits whose remaining events are all in the queue. There are none while a caller waits for the queue,
// because it relies on the order. The caller holds l.mu.
func (l *Link) closedVisits() map[string]bool {
	if len(l.queue) > maxCargoEvents {
		return nil
	}
	closed := map[string]bool{}
	for _, q := range l.queue {
		if q.reply != nil {
			return nil
		}
		if q.event.Close {
			closed[q.event.Visit] = true
		}
	}
	for i := 0; len(closed) > 0 && i < len(l.sending); i++ {
		delete(closed, l.sending[i].event.Visit)
	}
	return closed
}

// unload ends the journey of a rider's cargo, if it has any. Without a reply, the notices are sent again.
func (l *Link) unload(r *Rider) {
	if r.cargo == nil {
		return
	}
	if !r.replied {
		l.fail(r.cargo.events, nil)
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	delete(l.carried, r.cargo)
	close(r.cargo.sent)
}
