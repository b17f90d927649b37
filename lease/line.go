package lease

import (
	"container/list"
	"slices"
	"time"

	"github.com/proxyfleet/fleet/lease/internal/timeline"
)

// placeMemory is how long the place of a turn is kept for the next call.
const placeMemory = 2 * time.Second

// turn is a call of Admit that waits.
type turn struct {
	id         string // of its lease
	since, end time.Time
	line       *line
	element    *list.Element
	answer     chan error // buffered, because the sender holds the store's lock
}

// keptPlace is the arrival of a turn whose wait has passed. Callers divide a long wait into several calls, and would starve if
// each began at the end of the line.
type keptPlace struct {
	target       string
	since, until time.Time
}

func (h *held) keptPlaces(now time.Time) []keptPlace {
	return slices.DeleteFunc(h.places, func(p keptPlace) bool { return p.until.Before(now) })
}

// arrival returns the time by which a new turn is ordered.
func (m *Memory) arrival(h *held, target string, now time.Time) time.Time {
	h.places = h.keptPlaces(now)
	i := slices.IndexFunc(h.places, func(p keptPlace) bool { return p.target == target })
	if i < 0 {
		return m.waiting.arrival(now)
	}
	since := h.places[i].since
	h.places = slices.Delete(h.places, i, i+1)
	return since
}

// pair is a proxy and a target.
type pair struct {
	proxy  *member
	target string
}

// coolsUntil returns the end of the pair's last ban or rate limit.
func (p pair) coolsUntil() (until time.Time) {
	for c := range p.proxy.cooldownsFor(p.target) {
		if c.outcome != Unreachable {
			until = timeline.Later(until, c.until)
		}
	}
	return until
}

// freeAt returns when the pair allows a request.
func (p pair) freeAt() time.Time {
	if u := p.proxy.usage[p.target]; u != nil {
		return timeline.Later(u.next, p.coolsUntil())
	}
	return p.coolsUntil()
}

// turnTable holds the calls of Admit that wait.
type turnTable struct {
	lines map[pair]*line
	ready map[string]*timeline.Timeline[*line] // by target; none is empty
	woken []string                             // targets with lines that serve has not seen yet
}

// line holds the turns of a pair in the order of arrival. It sleeps in Memory.timers while the pair is known to be blocked, and is
// in turnTable.ready otherwise, so that the cost of a turn does not depend on the number of lines.
type line struct {
	pair
	turns  list.List
	asleep bool
	at     time.Time // when it wakes, or else when its first turn arrived
	timeline.Position
}

func (l *line) Due() time.Time { return l.at }
func (l *line) first() *turn   { return l.turns.Front().Value.(*turn) }

// lineFor returns the line of a pair, and creates it if there is none. The caller adds a turn.
func (m *Memory) lineFor(p pair) *line {
	if m.turns.lines[p] == nil {
		m.turns.lines[p] = &line{pair: p}
	}
	return m.turns.lines[p]
}

func (l *line) add(m *Memory, t *turn, now time.Time) {
	t.line, t.element = l, l.turns.PushBack(t)
	for e := t.element.Prev(); e != nil && e.Value.(*turn).since.After(t.since); e = t.element.Prev() {
		l.turns.MoveBefore(t.element, e)
	}
	l.fire(m, now)
}

// finish answers a turn and removes it.
func (l *line) finish(m *Memory, t *turn, err error, now time.Time) {
	t.answer <- err
	l.turns.Remove(t.element)
	l.fire(m, now)
}

// fire makes the line ready, or deletes it if it is empty.
func (l *line) fire(m *Memory, _ time.Time) {
	if l.unlist(m); l.turns.Len() == 0 {
		delete(m.turns.lines, l.pair)
		return
	}
	if m.turns.ready[l.target] == nil {
		m.turns.ready[l.target] = new(timeline.Timeline[*line])
	}
	l.asleep, l.at = false, l.first().since
	m.turns.ready[l.target].Put(l)
	m.turns.woken = append(m.turns.woken, l.target)
}

func (l *line) sleep(m *Memory) {
	l.unlist(m)
	l.asleep, l.at = true, l.freeAt()
	m.timers.Put(l)
}

func (l *line) unlist(m *Memory) {
	if l.asleep {
		m.timers.Drop(l)
	} else if ready := m.turns.ready[l.target]; ready != nil {
		if ready.Drop(l); ready.Len() == 0 {
			delete(m.turns.ready, l.target)
		}
	}
}

// wakeLines makes all lines ready, after an operator has changed what blocks them.
func (m *Memory) wakeLines(now time.Time) {
	for _, l := range m.turns.lines {
		l.fire(m, now)
	}
}
