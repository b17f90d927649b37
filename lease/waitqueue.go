package lease

import (
	"container/list"
	"maps"
	"slices"
	"strconv"
	"time"

	"github.com/proxyfleet/fleet/lease/internal/timeline"
)

// waitQueue holds the requests that wait for a proxy, and decides which of them is tried next. It grants nothing itself.
type waitQueue struct {
	index    *index
	byTarget map[string]map[string]*queue // then by queue.key
	byID     map[string][]*waiter
	count    int
	latest   time.Time // arrival of the newest request
	proxies  []*member // that may have come free since the last call of serve
	targets  []string  // whose rules may allow a grant again
	sessions int       // queues of single sessions
}

// queue holds the waiting requests with the same selector, target, count and exclusions, in the order of arrival. It is attached
// to the lane of its selector, or to the lane of all proxies if the index is full.
type queue struct {
	key               string
	selector          map[string]string
	target            string
	session           string // if it has the requests of one session only
	lane              *lane
	timeline.Position // in lane.queues
	waiters           list.List
}

func (q *queue) head() *waiter  { return q.waiters.Front().Value.(*waiter) }
func (q *queue) Due() time.Time { return q.head().since }

// waiter is a waiting request.
type waiter struct {
	request Request
	since   time.Time
	queue   *queue
	element *list.Element
	answer  chan answer // buffered, because the sender holds the store's lock
}

func newWaitQueue(x *index) waitQueue {
	return waitQueue{index: x, byTarget: map[string]map[string]*queue{}, byID: map[string][]*waiter{}}
}

// queueKey returns a unique encoding of what distinguishes the queues of a target.
func queueKey(r Request) string {
	b := appendText(appendText(nil, strconv.Itoa(r.count())), r.Session)
	for _, name := range r.Exclude {
		b = appendText(append(b, '-'), name)
	}
	return string(scope{selector: r.Selector}.appendKey(b))
}

// queueFor returns the queue of a request, and creates it if there is none.
func (wq *waitQueue) queueFor(r Request, now time.Time) *queue {
	s := scope{selector: r.Selector}
	key := queueKey(r)
	if q := wq.byTarget[r.Target][key]; q != nil {
		return q
	}
	q := &queue{key: key, selector: maps.Clone(r.Selector), target: r.Target, session: r.Session, lane: wq.index.laneFor(s, now)}
	if wq.byTarget[q.target] == nil {
		wq.byTarget[q.target] = map[string]*queue{}
	}
	wq.byTarget[q.target][key] = q
	if q.session != "" {
		wq.sessions++
	}
	return q
}

func (wq *waitQueue) dropQueue(q *queue) {
	q.lane.queues.Drop(q)
	if delete(wq.byTarget[q.target], q.key); len(wq.byTarget[q.target]) == 0 {
		delete(wq.byTarget, q.target)
	}
	if q.session != "" {
		wq.sessions--
	}
}

// add puts a request behind all others that ask for the same. With bySession each session has its own queue, so that one that
// waits for its proxy does not hold up the others.
func (wq *waitQueue) add(r Request, bySession bool, now time.Time) *waiter {
	kind := r
	if !bySession {
		kind.Session = ""
	}
	q := wq.queueFor(kind, now)
	w := &waiter{request: r, since: wq.arrival(now), queue: q, answer: make(chan answer, 1)}
	w.request.Selector = q.selector // the caller may change its map
	w.element = q.waiters.PushBack(w)
	wq.attach(q)
	wq.count++
	if r.ID != "" {
		wq.byID[r.ID] = append(wq.byID[r.ID], w)
	}
	return w
}

// arrival returns the time of a new request. Each is later than the previous one.
func (wq *waitQueue) arrival(now time.Time) time.Time {
	wq.latest = timeline.Later(now, wq.latest.Add(1))
	return wq.latest
}

func (wq *waitQueue) remove(w *waiter) {
	q := w.queue
	q.waiters.Remove(w.element)
	wq.count--
	if q.waiters.Len() > 0 {
		wq.attach(q)
	} else {
		wq.dropQueue(q)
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
	q.lane.queues.Put(q)
}

// fail answers all requests with an error.
func (wq *waitQueue) fail(err error) {
	for _, queues := range wq.byTarget {
		for _, q := range queues {
			for q.waiters.Len() > 0 {
				w := q.head()
				wq.remove(w)
				w.answer <- answer{err: err}
			}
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

// freedTarget records that the rule of a target may allow a grant again.
func (wq *waitQueue) freedTarget(target string) {
	if wq.byTarget[target] != nil {
		wq.targets = append(wq.targets, target)
	}
}

// mayMove records that a proxy may have become unusable, so that sessions stop waiting for it.
func (wq *waitQueue) mayMove(p *member) {
	if wq.sessions > 0 {
		for target := range p.usage {
			wq.freedTarget(target)
		}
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
	for _, target := range slices.Compact(wq.targets) {
		wq.serveTarget(target, try)
	}
	wq.targets = wq.targets[:0]
}

// serveTarget tries the queues of a target until each is empty or refused.
func (wq *waitQueue) serveTarget(target string, try func(*waiter) bool) {
	byArrival := func(a, b *waiter) int { return a.since.Compare(b.since) }
	var heads []*waiter
	for _, q := range wq.byTarget[target] {
		heads = append(heads, q.head())
	}
	slices.SortFunc(heads, byArrival)
	for len(heads) > 0 {
		w, q := heads[0], heads[0].queue
		heads = heads[1:]
		// A request may have been answered in the meantime, as the repetition of another.
		if answered := q.waiters.Front() != w.element || try(w); answered && q.waiters.Len() > 0 {
			at, _ := slices.BinarySearchFunc(heads, q.head(), byArrival)
			heads = slices.Insert(heads, at, q.head())
		}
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
			q.lane.queues.Drop(q)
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
	oldest, _ := wq.index.all.queues.First()
	for _, e := range p.entries {
		if q, ok := e.lane.queues.First(); ok && (oldest == nil || q.Due().Before(oldest.Due())) {
			oldest = q
		}
	}
	return oldest
}
