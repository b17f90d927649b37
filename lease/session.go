package lease

import (
	"time"

	"github.com/proxyfleet/fleet/lease/internal/index"
	"github.com/proxyfleet/fleet/lease/internal/timeline"
)

// session is a series of requests that should go through one proxy.
type session struct {
	name             string
	key, incarnation string // of its proxy
	left             string // key of the last proxy that it has left for one of the other level; not logged
	last             string // ID of its latest lease
	forget           time.Time
	logged           time.Time // when to forget it according to the log; not before forget
	timeline.Position
	vendors map[string]*vendorSession // by country; nil until it uses a rotating proxy
}

// offerToSession decides what a request gets of the proxy of its session: the proxy, or a refusal that makes it wait for the proxy.
// With neither, the session moves.
func (m *Memory) offerToSession(p *member, r *Request, now time.Time) (granted bool, refusal *NoMatch) {
	if granted, refusal = p.offerToSession(r, now); granted {
		refusal = m.awaitExit(p, r, now)
	}
	return granted && refusal == nil, refusal
}

// offerToSession is the same by the obstacles of the proxy alone.
func (p *member) offerToSession(r *Request, now time.Time) (granted bool, refusal *NoMatch) {
	o, free := p.node.State(r.Selector, r.Target, now)
	if o == index.InCooldown || o == index.AtCapacity {
		rested, ok := p.restEnd(r.Target, now)
		if !ok || r.Stay <= 0 || rested.After(now.Add(r.Stay)) || p.candidate.MaxLeases < 1 {
			return false, nil
		}
		if o == index.InCooldown {
			o, free = p.obstacleBesideTrial(r.Target, rested)
		}
	}
	none := NoMatch{Considered: 1}
	switch o {
	case index.AtCapacity:
		none.AtCapacity = 1
	case index.InCooldown:
		none.InCooldown = 1
	case index.Paced:
		none.AtCapacity, none.Paced = 1, 1
	default:
		return o == index.None, nil
	}
	none.RetryAfter = max(free.Sub(now), 0)
	return false, new(none)
}

// restEnd returns the end of the running cooldowns for a target, or the zero time. It reports whether a session may wait out all
// those that hold the proxy back.
func (p *member) restEnd(target string, now time.Time) (end time.Time, ok bool) {
	for c := range p.cooldownsFor(target) {
		if !c.blockedUntil(now).IsZero() && !c.isRateLimit() {
			return time.Time{}, false
		}
		if c.until.After(now) {
			end = timeline.Later(end, c.until)
		}
	}
	return end, true
}

// obstacleBesideTrial is Obstacle for a proxy in cooldown, given its restEnd. A session does not wait for the trial of another
// lease, which may be a tunnel that stays open for hours.
func (p *member) obstacleBesideTrial(target string, rested time.Time) (index.Obstacle, time.Time) {
	if !rested.IsZero() {
		return index.InCooldown, rested
	}
	if u := p.usage[target]; u != nil && !u.blockedUntil().IsZero() {
		return index.Paced, u.blockedUntil()
	}
	return index.None, time.Time{}
}

// isRateLimit reports whether a cooldown is for a detected rate limit, which sessions wait out.
func (c *cooldown) isRateLimit() bool { return c.detected && c.outcome == RateLimited }

// waitedOutBy reports whether a lease, which may be nil, was allowed a request after the end of a rate limit.
func (c *cooldown) waitedOutBy(h *held) bool {
	return h != nil && c.isRateLimit() && !timeline.Later(h.since, h.admitted).Before(c.until)
}

func (s *session) Due() time.Time { return s.forget }

// sessionTable holds the sessions.
type sessionTable struct {
	byName  map[string]*session
	expiry  timeline.Timeline[*session]
	rests   timeline.Timeline[*exitRest]
	ttl     time.Duration // after a grant or renewal; the maximum for leases, so that a session outlasts them
	touched *touched
	log     *logBuffer
}

// join binds a session to the proxy of a lease, and returns a copy of its previous state.
func (t *sessionTable) join(name string, h *held, now time.Time) *session {
	s := t.byName[name]
	if s == nil {
		s = &session{name: name}
		t.byName[name] = s
	}
	previous := *s
	t.move(s, h)
	t.attach(s, h, now)
	return &previous
}

// move gives a session the proxy of a lease.
func (t *sessionTable) move(s *session, h *held) {
	if s.key != h.granted.Key || s.incarnation != h.granted.Incarnation {
		s.logged = time.Time{}
		t.touched.session(s.name)
	}
	s.key, s.incarnation, s.last = h.granted.Key, h.granted.Incarnation, h.id
}

// attach makes a lease one of a session, without moving the session.
func (t *sessionTable) attach(s *session, h *held, now time.Time) {
	h.session = s
	t.extend(s, h.transient, now)
}

// follow moves a session to the proxy of a lease that has succeeded, if that is an open detour. h may be nil.
func (t *sessionTable) follow(h *held, now time.Time) {
	if h == nil || !h.detour || t.byName[h.session.name] != h.session {
		return
	}
	h.detour = false
	t.move(h.session, h)
	t.extend(h.session, h.transient, now)
}

// undoJoin restores the state of a session before a lease, unless a later lease has joined it.
func (t *sessionTable) undoJoin(previous *session, id string) {
	s := t.byName[previous.name]
	switch {
	case s == nil || s.last != id:
	case previous.key == "":
		t.remove(s)
	default:
		s.key, s.incarnation, s.last = previous.key, previous.incarnation, previous.last
		t.touched.session(s.name)
		t.log.session(s)
	}
}

// extend keeps a session for longer. For a transient lease it logs a later time, so that most renewals write nothing.
func (t *sessionTable) extend(s *session, transient bool, now time.Time) {
	s.forget = now.Add(t.ttl)
	t.expiry.Put(s)
	switch {
	case !transient:
		s.logged = s.forget
	case s.logged.Before(s.forget):
		s.logged = s.forget.Add(t.ttl / 4)
	default:
		return
	}
	t.log.session(s)
}

func (t *sessionTable) expire(now time.Time) {
	t.endRests(now)
	for s := range t.expiry.Until(now) {
		t.remove(s)
	}
}

func (t *sessionTable) remove(s *session) {
	t.expiry.Drop(s)
	delete(t.byName, s.name)
	t.touched.session(s.name)
	t.log.add(Record{Session: s.name, Gone: true})
}

func (t *sessionTable) restore(r Record, now time.Time) {
	s := &session{name: r.Session, key: r.Key, incarnation: r.Incarnation, forget: onThisClock(r.Until, now, t.ttl)}
	t.byName[s.name] = s
	t.expiry.Put(s)
}
