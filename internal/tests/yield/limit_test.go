package yield

import (
	"cmp"
	"net/http"
	"slices"
	"strconv"
	"time"
)

// limit allows n requests in a period. A bucket holds n, and fills in the period.
type limit struct {
	kind   counting
	n      int
	period time.Duration
	grace  time.Duration         // a bucket delays a request by up to this, instead of refusing it
	key    func(*request) string // what is counted; defaults to the address
	only   func(*request) bool   // defaults to all requests

	refusal    *answer // defaults to 429
	retryAfter bool    // refusals say when a request is allowed again
	announce   dialect

	block   time.Duration // after some refusals
	strikes int           // defaults to 1
	penalty penalty
}

type counting string

const (
	bucket    counting = "bucket"
	window    counting = "window"    // begins with its first request
	aligned   counting = "aligned"   // windows follow the clock
	sliding   counting = "sliding"   // counts what it has served
	estimated counting = "estimated" // slides by weighing the previous window, and counts refusals too, as HAProxy does
	atOnce    counting = "at-once"   // a request is held for the period
)

type penalty int

const (
	refusing    penalty = iota
	untilQuiet          // each request renews the block
	resetting           // by the firewall
	dropping            // by the firewall
	slowServing         // pages take 15 s longer
)

// perSecond returns a bucket of five requests for each address.
func perSecond(rate float64) limit {
	return limit{kind: bucket, n: 5, period: scale(time.Second, 5/rate)}
}

func perWindow(n, length int) limit { return limit{kind: window, n: n, period: seconds(length)} }

func (l limit) with(change func(*limit)) limit {
	change(&l)
	return l
}

func byAddress(r *request) string { return strconv.Itoa(r.from) }
func byNetwork(r *request) string { return strconv.Itoa(r.exits[r.from].network) }
func byKey(r *request) string     { return cmp.Or(r.header.Get("X-Api-Key"), r.header.Get("Cookie")) }
func together(*request) string    { return "" }

// meter is the state of a limit for one key.
type meter struct {
	end            time.Duration // of the window, or when the bucket is full
	used, previous int
	recent         []time.Duration
	strikes        int
	blocked        time.Duration // until
}

// quota is the result of counting a request.
type quota struct {
	allowed       bool
	limit, left   int
	period, reset time.Duration
	wait          time.Duration // until a refused request would be allowed, or the delay of an allowed one
}

func (l limit) behaviour() behaviour {
	type meterKey struct {
		*limit
		key string
	}
	if l.key == nil {
		l.key = byAddress
	}
	l.refusal = cmp.Or(l.refusal, refuse(http.StatusTooManyRequests))
	return func(r *request) *answer {
		if l.only != nil && !l.only(r) {
			return nil
		}
		return l.answer(r, stateOf[meter](r.site, meterKey{&l, l.key(r)}))
	}
}

func (l *limit) answer(r *request, m *meter) *answer {
	var q quota
	if r.at >= m.blocked {
		if q = l.count(m, r.at); !q.allowed {
			l.strike(r, m)
		}
	} else if l.penalty == untilQuiet {
		m.blocked = r.at + l.block
	}
	if r.at < m.blocked {
		q.reset, q.wait = max(q.reset, m.blocked-r.at), max(q.wait, m.blocked-r.at)
	}
	if q.limit, q.period = l.n, l.period; l.announce != nil {
		l.announce(r, q)
	}
	switch {
	case q.allowed:
		r.delay += q.wait
		return nil
	case l.penalty == slowServing:
		r.refusals++
		r.delay += 15 * time.Second
		return nil
	case l.retryAfter:
		r.set("Retry-After", wholeSeconds(q.wait))
	}
	return l.refusal
}

func (l *limit) strike(r *request, m *meter) {
	if m.strikes++; l.block == 0 || m.strikes < l.strikes {
		return
	}
	m.strikes, m.blocked = 0, r.at+l.block
	r.bans++
	if l.penalty == resetting || l.penalty == dropping {
		r.firewall[r.from] = firewallRule{until: m.blocked, drops: l.penalty == dropping}
	}
}

func (l *limit) count(m *meter, now time.Duration) quota {
	switch l.kind {
	case bucket:
		return l.countInBucket(m, now)
	case sliding, atOnce:
		return l.countRecent(m, now)
	default:
		return l.countInWindow(m, now)
	}
}

func (l *limit) countInBucket(m *meter, now time.Duration) quota {
	interval, debt := l.period/time.Duration(l.n), max(m.end-now, 0)
	wait := max(debt+interval-l.period, 0)
	if wait > l.grace {
		return quota{reset: debt, wait: wait}
	}
	debt += interval
	m.end = now + debt
	return quota{allowed: true, left: max(int((l.period-debt)/interval), 0), reset: debt, wait: wait}
}

func (l *limit) countRecent(m *meter, now time.Duration) quota {
	m.recent = slices.DeleteFunc(m.recent, func(at time.Duration) bool { return now-at >= l.period })
	if len(m.recent) >= l.n {
		wait := m.recent[0] + l.period - now
		return quota{reset: wait, wait: wait}
	}
	m.recent = append(m.recent, now)
	return quota{allowed: true, left: l.n - len(m.recent), reset: m.recent[0] + l.period - now}
}

func (l *limit) countInWindow(m *meter, now time.Duration) quota {
	switch {
	case now < m.end:
	case l.kind == aligned:
		m.end, m.used = now.Truncate(l.period)+l.period, 0
	case l.kind == estimated && now < m.end+l.period:
		m.end, m.previous, m.used = m.end+l.period, m.used, 0
	default:
		m.end, m.previous, m.used = now+l.period, 0, 0
	}
	m.used++
	reset := m.end - now
	left := l.n - m.used - m.previous*int(reset)/int(l.period)
	if left < 0 {
		return quota{reset: reset, wait: reset}
	}
	return quota{allowed: true, left: left, reset: reset}
}
