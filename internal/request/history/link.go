package history

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/proxyfleet/fleet/internal/request/history/shared"
	"github.com/proxyfleet/fleet/lease"
)

const (
	// linger is how long events wait for others or for a rider, unless a request waits for them.
	linger = 10 * time.Millisecond
	// maxBatch is the size of a batch in bytes. A server accepts 64 KiB.
	maxBatch = 60 << 10
	// maxQueued bounds the events that wait. Beyond it, events are dropped and notices are sent by their callers.
	maxQueued = 1 << 13
	// sendTimeout bounds one call.
	sendTimeout = 10 * time.Second
	// recheck is how long a server counts as having no history. It may be upgraded meanwhile.
	recheck = time.Minute
)

// Link sends events to the history of a server, in their order and one batch at a time. Those of closed visits may leave
// earlier with a rider: see cargo.go. It has a goroutine only while events wait. It is safe for concurrent use.
type Link struct {
	send      func(context.Context, json.RawMessage) (json.RawMessage, error)
	redeliver func(Notice)
	slot      shared.Slot

	mu          sync.Mutex
	queue       []queued
	sending     []queued            // the batch under way
	carried     map[*cargo]struct{} // under way with riders
	hurry       chan struct{}       // ends the linger; nil unless the goroutine runs
	unsupported time.Time           // until when
}

type queued struct {
	event event
	text  []byte // the event as JSON
	since time.Time
	// reply gets the reply, if there is one, and is then closed. It may be nil.
	reply chan reply
}

func newQueued(ev event, replied chan reply) queued {
	text, _ := json.Marshal(&ev) // it has only plain data
	return queued{event: ev, text: text, since: time.Now(), reply: replied}
}

// NewLink returns a link. send calls [Server.Apply] once, and returns [lease.ErrNotSupported] if the server has no such history.
// After any error, redeliver gets the notices of the batch; its other events would be out of date.
func NewLink(send func(context.Context, json.RawMessage) (json.RawMessage, error), redeliver func(Notice)) *Link {
	l := &Link{send: send, redeliver: redeliver, carried: map[*cargo]struct{}{}}
	l.slot.Content(func() any { return l })
	return l
}

// Slot returns the result for [Store].
func (l *Link) Slot() *shared.Slot { return &l.slot }

// Unsupported notes that the server has no history for this client.
func (l *Link) Unsupported() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.unsupported = time.Now().Add(recheck)
}

func (l *Link) isSupported() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return !time.Now().Before(l.unsupported)
}

type visitKey struct{ link *Link }

// Defer queues a notice if ctx comes from [Visit.Background], and reports whether it did.
func (l *Link) Defer(ctx context.Context, n Notice) bool {
	visit, ok := ctx.Value(visitKey{l}).(string)
	return ok && l.add(event{Visit: visit, Notice: &n}, nil)
}

// Flush waits until the events so far have been sent, or until ctx ends.
func (l *Link) Flush(ctx context.Context) error {
	for _, sent := range l.pending() {
		select {
		case <-sent:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	return nil
}

// pending ends the linger, and returns channels that are all closed once the events so far have been sent.
func (l *Link) pending() (all []chan reply) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for c := range l.carried {
		all = append(all, c.sent)
	}
	if l.hurry != nil {
		mark := queued{reply: make(chan reply, 1)}
		l.push(mark)
		all = append(all, mark.reply)
	}
	return all
}

// ask queues an event, and reports whether its reply has come before the end of ctx.
func (l *Link) ask(ctx context.Context, ev event) (r reply, ok bool) {
	replied := make(chan reply, 1)
	if !l.add(ev, replied) {
		return r, false
	}
	select {
	case r, ok = <-replied:
	case <-ctx.Done():
	}
	return r, ok
}

// add queues an event, and reports whether it did. It leaves out one for which the server would refuse the whole batch.
func (l *Link) add(ev event, replied chan reply) bool {
	q := newQueued(ev, replied)
	l.mu.Lock()
	defer l.mu.Unlock()
	if len(l.queue) >= maxQueued || time.Now().Before(l.unsupported) || ev.invalidField() != "" {
		return false
	}
	l.push(q)
	return true
}

// push adds to the queue. The caller holds l.mu.
func (l *Link) push(q queued) {
	l.queue = append(l.queue, q)
	if l.hurry == nil {
		l.hurry = make(chan struct{}, 1)
		go l.run(l.hurry)
	}
	if q.reply != nil {
		select {
		case l.hurry <- struct{}{}:
		default:
		}
	}
}

func (l *Link) run(hurry <-chan struct{}) {
	for more := true; more; more = l.goesOn() {
		select {
		case <-hurry:
		case <-time.After(max(l.lingerLeft(), 1)):
			if l.lingerLeft() > 0 { // a rider has taken the events that were due
				continue
			}
		}
		l.deliver(l.take())
	}
}

// lingerLeft returns the time until the oldest event is due.
func (l *Link) lingerLeft() time.Duration {
	l.mu.Lock()
	defer l.mu.Unlock()
	if len(l.queue) == 0 {
		return linger
	}
	return linger - time.Since(l.queue[0].since)
}

func (l *Link) take() []queued {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.sending = l.queue
	l.queue = nil
	return l.sending
}

// goesOn reports whether events wait. Otherwise the goroutine must end.
func (l *Link) goesOn() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.sending = nil
	if len(l.queue) == 0 {
		l.hurry = nil
	}
	return l.hurry != nil
}

// deliver sends events in as many batches as they need, up to the first error.
func (l *Link) deliver(all []queued) {
	for len(all) > 0 {
		text, n := encodeBatch(all)
		replies, err := l.call(text)
		if err != nil {
			l.fail(all, err)
			return
		}
		answer(all[:n], replies)
		all = all[n:]
	}
}

func (l *Link) call(text []byte) ([]reply, error) {
	if text == nil {
		return nil, nil
	}
	ctx, cancel := context.WithTimeout(context.Background(), sendTimeout)
	defer cancel()
	text, err := l.send(ctx, text)
	return decodeReplies(text), err
}

func (l *Link) fail(all []queued, err error) {
	if errors.Is(err, lease.ErrNotSupported) {
		l.Unsupported()
	}
	for _, q := range all {
		if q.event.Notice != nil {
			l.redeliver(*q.event.Notice)
		}
	}
	answer(all, nil)
}

// answer ends the waits for events, with the replies that there are.
func answer(all []queued, replies []reply) {
	for _, q := range all {
		if q.event.Keys != nil && len(replies) > 0 {
			q.reply <- replies[0]
			replies = replies[1:]
		}
		if q.reply != nil {
			close(q.reply)
		}
	}
}

// encodeBatch returns a batch of the first n events. It is nil if they are only the marks of Flush.
func encodeBatch(all []queued) (text []byte, n int) {
	var events []byte // each after a comma
	for ; n < len(all); n++ {
		if all[n].event.Visit == "" {
			continue
		}
		next := all[n].text
		if events != nil && len(events)+len(next) > maxBatch {
			break
		}
		events = append(append(events, ','), next...)
	}
	if events == nil {
		return nil, n
	}
	return fmt.Appendf(nil, `{"Version":%d,"Events":[%s]}`, version, events[1:]), n
}
