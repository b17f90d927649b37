package health

import (
	"container/heap"
	"time"
)

// priority orders the probes that are due. The lowest value is first.
type priority uint8

const (
	priorityHurried priority = iota // a client reported a failure
	priorityHealthy                 // it is being leased, so a failure must be found soon
	priorityNew                     // it has no verdict, and its last probe did not fail
	priorityFailing
	priorities
)

func priorityOf(e *entry) priority {
	switch {
	case e.hurried:
		return priorityHurried
	case e.tally.verdict == Healthy:
		return priorityHealthy
	case e.tally.verdict == Unknown && e.tally.failed == 0:
		return priorityNew
	}
	return priorityFailing
}

// fairTurn gives every eighth probe to the entry that has waited longest, so that no priority starves.
const fairTurn = 8

// schedule holds the entries that wait for their next probe, in one queue per priority.
type schedule struct {
	queues [priorities]queue
	turn   int
	// failingSlots is how many more probes of failing targets may start. These often last until their timeout, and would
	// otherwise occupy every worker.
	failingSlots int
}

// add queues an entry, unless it is being probed.
func (s *schedule) add(e *entry) {
	if e.probe == nil {
		e.priority = priorityOf(e)
		heap.Push(&s.queues[e.priority], e)
	}
}

// remove undoes add.
func (s *schedule) remove(e *entry) {
	if e.probe == nil {
		heap.Remove(&s.queues[e.priority], e.index)
	}
}

// peek returns the entry to probe now, or nil.
func (s *schedule) peek(now time.Time) *entry {
	var best *entry
	for p, q := range s.queues {
		if len(q) == 0 || q[0].due.After(now) || priority(p) == priorityFailing && s.failingSlots == 0 {
			continue
		}
		if best == nil || s.turn == fairTurn-1 && q[0].due.Before(best.due) {
			best = q[0]
		}
	}
	return best
}

// take removes and returns the entry to probe now, or nil. The caller passes its priority to done after the probe.
func (s *schedule) take(now time.Time) *entry {
	e := s.peek(now)
	if e == nil {
		return nil
	}
	s.remove(e)
	s.turn = (s.turn + 1) % fairTurn
	if e.priority == priorityFailing {
		s.failingSlots--
	}
	return e
}

func (s *schedule) done(p priority) {
	if p == priorityFailing {
		s.failingSlots++
	}
}

// lateness returns by how much the head of a queue has missed a whole interval, at most.
func (s *schedule) lateness(now time.Time) (late time.Duration) {
	for _, q := range s.queues {
		if len(q) > 0 {
			late = max(late, now.Sub(q[0].due)-q[0].target.check.Interval)
		}
	}
	return late
}

// queue is a heap of entries, ordered by when they are due.
type queue []*entry

func (q queue) Len() int           { return len(q) }
func (q queue) Less(i, j int) bool { return q[i].due.Before(q[j].due) }

func (q queue) Swap(i, j int) {
	q[i], q[j] = q[j], q[i]
	q[i].index, q[j].index = i, j
}

// Push implements [heap.Interface].
func (q *queue) Push(x any) {
	e := x.(*entry)
	e.index = len(*q)
	*q = append(*q, e)
}

// Pop implements [heap.Interface].
func (q *queue) Pop() any {
	last := len(*q) - 1
	e := (*q)[last]
	(*q)[last] = nil
	*q = (*q)[:last]
	return e
}
