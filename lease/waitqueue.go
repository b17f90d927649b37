package lease

import (
	"container/list"
	"maps"
	"slices"
	"strconv"
	"time"
)

// waitQueue holds the requests that wait for a proxy, and decides which of them is tried next. It grants nothing itself.
type waitQueue struct {
	index   *index
	queues  map[string]*queue
	byID    map[string][]*waiter
	count   int
	latest  time.Time // arrival of the newest request
	proxies []*member // that may have come free since the last call of serve
}

// queue holds the waiting requests with the same selector, target and count, in the order of arrival. It is attached to the
// lane of its selector, or to the lane of all proxies if the index is full.
type queue struct {
	key      string
	selector map[string]string
	target   string
	lane     *lane
	position int // in lane.queues
	waiters  list.List
}

func (q *queue) head() *waiter   { return q.waiters.Front().Value.(*waiter) }
func (q *queue) due() time.Time  { return q.head().since }
func (q *queue) heapIndex() *int { return &q.position }

// waiter is a waiting request.
type waiter struct {
	request Request
	since   time.Time
	queue   *queue
	element *list.Element
	answer  chan answer // buffered, because the sender holds the store's lock
}

func newWaitQueue(x *index) waitQueue {
	return waitQueue{index: x, queues: map[string]*queue{}, byID: map[string][]*waiter{}}
}

// add puts a request behind all others that ask for the same.
func (wq *waitQueue) add(r Request, now time.Time) *waiter {
	key := string(appendKey(append(strconv.AppendInt(nil, int64(r.count()), 10), '/'), r.Selector, r.Target))
	q := wq.queues[key]
	if q == nil {
		q = &queue{key: key, selector: maps.Clone(r.Selector), target: r.Target, lane: wq.index.all}
		wq.queues[key] = q
		if len(q.selector) > 0 {
			if q.lane = wq.index.lane(q.selector, ""); q.lane == nil {
				q.lane = wq.index.build(q.selector, "", now)
			}
		}
	}
	wq.latest = later(now, wq.latest.Add(1)) // arrival times are unique
	w := &waiter{request: r, since: wq.latest, queue: q, answer: make(chan answer, 1)}
	w.request.Selector = q.selector // the caller may change its map
	w.element = q.waiters.PushBack(w)
	wq.attach(q)
	wq.count++
	if r.ID != "" {
		wq.byID[r.ID] = append(wq.byID[r.ID], w)
	}
	return w
}

func (wq *waitQueue) remove(w *waiter) {
	q := w.queue
	q.waiters.Remove(w.element)
	wq.count--
	if q.waiters.Len() > 0 {
		wq.attach(q)
	} else {
		delete(wq.queues, q.key)
		q.lane.queues.drop(q)
	}
	if id := w.request.ID; id != "" {
		others := slices.DeleteFunc(wq.byID[id], func(other *waiter) bool { return other == w })
		if wq.byID[id] = others; len(others) == 0 {
			delete(wq.byID, id)
		}
	}
}

// attach sorts a queue into its lane by the arrival of its first request.
func (wq *waitQueue) attach(q *queue) {
	if !wq.index.kept(q.lane) {
		q.lane = wq.index.all
	}
	q.lane.queues.put(q)
}

// fail answers all requests with an error.
func (wq *waitQueue) fail(err error) {
	for _, q := range wq.queues {
		for q.waiters.Len() > 0 {
			w := q.head()
			wq.remove(w)
			w.answer <- answer{err: err}
		}
	}
}

// freed records that a proxy may have come free.
func (wq *waitQueue) freed(p *member) {
	if wq.count > 0 && !p.freed {
		p.freed = true
		wq.proxies = append(wq.proxies, p)
	}
}

// serve calls try with the requests that may now be granted, oldest first. If try answers a request, it must remove it and
// report true.
func (wq *waitQueue) serve(now time.Time, try func(*waiter) bool) {
	for last := len(wq.proxies) - 1; last >= 0; last = len(wq.proxies) - 1 {
		p := wq.proxies[last]
		wq.proxies = wq.proxies[:last]
		p.freed = false
		wq.serveProxy(p, now, try)
	}
}

// serveProxy tries the queues of a proxy's lanes for as long as the proxy is free.
func (wq *waitQueue) serveProxy(p *member, now time.Time, try func(*waiter) bool) {
	var refused []*queue
	for p.isFree("", now) {
		q := wq.oldest(p)
		if q == nil {
			break
		}
		if w := q.head(); !p.suits(&w.request, now) || !try(w) {
			q.lane.queues.drop(q)
			refused = append(refused, q)
		}
	}
	for _, q := range refused {
		if q.waiters.Len() > 0 {
			wq.attach(q)
		}
	}
}

// oldest returns the queue with the oldest request in the lanes of a proxy, or nil.
func (wq *waitQueue) oldest(p *member) *queue {
	oldest, _ := wq.index.all.queues.first()
	for _, e := range p.entries {
		if q, ok := e.lane.queues.first(); ok && (oldest == nil || q.due().Before(oldest.due())) {
			oldest = q
		}
	}
	return oldest
}
