package lease

import (
	"context"
	"slices"
	"time"

	"github.com/proxyfleet/fleet/lease/internal/timeline"
)

// await waits, without the lock, for the answer to a queued request.
func (m *Memory) await(ctx context.Context, w *waiter) answer {
	begun := time.Now()
	timeout := time.NewTimer(w.request.Wait)
	defer timeout.Stop()
	var a answer
	select {
	case a = <-w.answer:
	case <-ctx.Done():
		a = m.stopWaiting(w, ctx.Err())
	case <-timeout.C:
		a = m.stopWaiting(w, nil)
	}
	m.config.Recorder.LeaseWaited(time.Since(begun))
	return a
}

// stopWaiting removes a request from the queue, unless it has just been answered. If err is nil it tries the request once more,
// to learn why it is refused.
func (m *Memory) stopWaiting(w *waiter, err error) answer {
	m.mu.Lock()
	defer m.unlock()
	now := m.advance()
	select {
	case a := <-w.answer:
		return a
	default:
	}
	m.dequeue(w, now)
	if err != nil {
		return answer{err: err}
	}
	a, refusal := m.tryGrant(&w.request, now)
	if refusal != nil {
		return m.refuse(&w.request, refusal)
	}
	return a
}

func (m *Memory) dequeue(w *waiter, now time.Time) {
	m.waiting.remove(w)
	m.rules.of(w.request.Target).stats.Waited += max(now.Sub(w.since), 0)
}

// serve grants what has come free to the waiting requests. Every operation that can free a proxy calls it last.
func (m *Memory) serve(now time.Time) {
	try := func(w *waiter) bool {
		m.serveTurns(w.request.Target, w.since, now)
		answered := m.tryWaiter(w, now)
		if answered {
			m.answerRepetitions(w.request.ID, now)
		}
		return answered
	}
	m.waiting.serve(now, try)
	m.rates.expire(now, func(target string) {
		m.waiting.serveTarget(target, try)
		m.serveTurns(target, m.waiting.latest, now)
	})
	for _, target := range m.turns.woken {
		m.serveTurns(target, m.waiting.latest, now)
	}
	m.turns.woken = m.turns.woken[:0]
	m.setAlarm(now)
}

// tryWaiter answers a waiting request if it can be granted, and reports whether it did.
func (m *Memory) tryWaiter(w *waiter, now time.Time) bool {
	a, refusal := m.tryGrant(&w.request, now)
	if refusal != nil {
		return false
	}
	m.dequeue(w, now)
	m.log.flush() // the receiver waits for these records
	w.answer <- a
	return true
}

// answerRepetitions answers the waiting requests with the ID of one that was granted.
func (m *Memory) answerRepetitions(id string, now time.Time) {
	for _, w := range slices.Clone(m.waiting.byID[id]) {
		m.tryWaiter(w, now)
	}
}

// setAlarm schedules a call of advance for the next change, if a request waits.
func (m *Memory) setAlarm(now time.Time) {
	var next time.Time
	if m.waiting.count+len(m.turns.lines) > 0 {
		next = timeline.Earlier(m.expiry.order.Next(), timeline.Earlier(m.timers.Next(), m.rates.order.Next()))
	}
	m.alarm.set(next, now)
}

func (m *Memory) onAlarm() {
	m.mu.Lock()
	defer m.unlock()
	m.alarm.at = time.Time{}
	m.advance()
}

// alarm calls a function at a time that can be changed.
type alarm struct {
	ring  func()
	at    time.Time // zero while it is off
	timer *time.Timer
}

// set changes the time. The zero time turns the alarm off.
func (a *alarm) set(at, now time.Time) {
	switch {
	case at.Equal(a.at):
	case at.IsZero():
		a.timer.Stop()
	case a.timer == nil:
		a.timer = time.AfterFunc(at.Sub(now), a.ring)
	default:
		a.timer.Reset(at.Sub(now))
	}
	a.at = at
}
