package lease

import (
	"cmp"
	"context"
	"time"

	"github.com/proxyfleet/fleet/lease/internal/timeline"
)

// Pacer is a [Store] that also paces the requests within a lease, such as those of a connection that is kept alive.
//
// A target is paced while it has an interval or a rate, by its [Rule] or learned, unless the rule has CountLeases. A grant pays
// for one request to the lease's target.
type Pacer interface {
	// Admit waits until a target allows one more request through the proxy of an open lease, and counts that like a grant. It
	// reports whether the target is paced; if not, it returns at once. The target defaults to that of the lease. Calls of Admit
	// and Acquire take their turns in the order of arrival. It is safe for concurrent use, and a repetition costs another turn.
	// A call that directly follows one whose wait has passed should continue in its place.
	//
	// The error is a [*NoMatch] once wait has passed, or at once, with InCooldown, if a ban or rate limit of the proxy outlasts
	// the wait. It is [ErrNotSupported] if a remote store is too old; the caller then does not pace. Others are those of Renew.
	Admit(ctx context.Context, id, target string, wait time.Duration) (paced bool, err error)
}

var _ Pacer = (*Memory)(nil)

// Admit implements [Pacer]. It does not wait for the log.
func (m *Memory) Admit(ctx context.Context, id, target string, wait time.Duration) (paced bool, err error) {
	if err := ctx.Err(); err != nil {
		return false, err
	}
	t, err := m.queueTurn(id, target, wait)
	if t == nil {
		return false, err
	}
	if wait > 0 {
		select {
		case err := <-t.answer:
			return true, err
		case <-ctx.Done():
		case <-time.After(wait):
		}
	}
	return true, m.giveUpTurn(t, ctx.Err(), wait > 0)
}

// isPaced reports whether the requests through a proxy to a target need Admit.
func (m *Memory) isPaced(p *member, target string) bool {
	r := m.rules.of(target)
	return !r.CountLeases && m.limitsFor(p, target, r) != limits{}
}

// queueTurn returns the turn of a request, which may have its answer already, or nil if the target is not paced.
func (m *Memory) queueTurn(id, target string, wait time.Duration) (*turn, error) {
	m.mu.Lock()
	defer m.unlock()
	now := m.advance()
	h, err := m.usable(id)
	if err != nil {
		return nil, err
	}
	if target = cmp.Or(target, h.target); !m.isPaced(h.proxy, target) {
		return nil, nil
	}
	t := &turn{id: id, since: m.arrival(h, target, now), end: now.Add(max(wait, 0)), answer: make(chan error, 1)}
	m.lineFor(pair{h.proxy, target}).add(m, t, now)
	m.serve(now)
	return t, nil
}

// giveUpTurn takes a turn out of its line, unless it has just been answered.
func (m *Memory) giveUpTurn(t *turn, cause error, waited bool) error {
	m.mu.Lock()
	defer m.unlock()
	if now := m.advance(); len(t.answer) == 0 {
		if h := m.leases.findOpen(t.id); h != nil && waited && cause == nil {
			h.places = append(h.keptPlaces(now), keptPlace{t.line.target, t.since, now.Add(placeMemory)})
		}
		t.line.finish(m, t, cmp.Or[error](cause, m.turnRefusal(t.line.pair, now)), now)
		m.serve(now)
	}
	return <-t.answer
}

func (m *Memory) turnRefusal(p pair, now time.Time) *NoMatch {
	if cooling := p.coolsUntil(); cooling.After(now) {
		return &NoMatch{Considered: 1, InCooldown: 1, RetryAfter: cooling.Sub(now)}
	}
	return &NoMatch{Considered: 1, AtCapacity: 1, Paced: 1, RetryAfter: max(p.freeAt().Sub(now), m.rates.delay(p.target, now))}
}

// serveTurns admits the waiting requests for a target that its limits allow, of those that arrived until a time.
func (m *Memory) serveTurns(target string, until, now time.Time) {
	for ready := m.turns.ready[target]; ready != nil && m.rates.delay(target, now) == 0; ready = m.turns.ready[target] {
		l, _ := ready.First()
		t := l.first()
		if t.since.After(until) {
			return
		}
		switch h, err := m.usable(t.id); {
		case err != nil:
			l.finish(m, t, err, now)
		case l.coolsUntil().After(timeline.Later(t.end, now)):
			l.finish(m, t, m.turnRefusal(l.pair, now), now)
		case l.freeAt().After(now):
			l.sleep(m)
		default:
			h.admitted = now
			m.charge(l.proxy, target, m.rules.of(target), now)
			m.index.update(l.proxy, now)
			l.finish(m, t, nil, now)
		}
	}
}
