package health

import (
	"container/list"
	"context"
	"sync"
)

// eventBuffer is the capacity of the channel of events. Further events wait in the backlog.
const eventBuffer = 64

// eventQueue delivers keys without blocking the sender and without loss. Its backlog holds each key at most once, so the
// number of targets bounds it.
type eventQueue struct {
	out  chan string
	wake chan struct{}

	mu      sync.Mutex
	backlog list.List
	waiting map[string]*list.Element
}

func newEventQueue() *eventQueue {
	return &eventQueue{out: make(chan string, eventBuffer), wake: make(chan struct{}, 1), waiting: map[string]*list.Element{}}
}

// push adds a key to the backlog, at the front if it is urgent.
func (q *eventQueue) push(key string, urgent bool) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.waiting[key] == nil {
		q.waiting[key] = q.backlog.PushBack(key)
	}
	if urgent {
		q.backlog.MoveToFront(q.waiting[key])
	}
	signal(q.wake)
}

func (q *eventQueue) remove(key string) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if element := q.waiting[key]; element != nil {
		q.backlog.Remove(element)
		delete(q.waiting, key)
	}
}

func (q *eventQueue) pop() (key string, ok bool) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.backlog.Len() == 0 {
		return "", false
	}
	key = q.backlog.Remove(q.backlog.Front()).(string)
	delete(q.waiting, key)
	return key, true
}

// deliver moves keys from the backlog to the channel until ctx ends.
func (q *eventQueue) deliver(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-q.wake:
		}
		for key, ok := q.pop(); ok; key, ok = q.pop() {
			select {
			case q.out <- key:
			case <-ctx.Done():
				q.push(key, true) // for a later Run
				return
			}
		}
	}
}

// signal wakes one receiver, unless a wake-up is pending already.
func signal(wake chan<- struct{}) {
	select {
	case wake <- struct{}{}:
	default:
	}
}
