// Package shortage names the reason why a request finds no proxy, and logs it with the remedy.
package shortage

import (
	"log/slog"
	"sync"
	"time"

	"github.com/proxyfleet/fleet/lease"
)

// The reasons.
const (
	NoMatch    = "no_match"
	Unhealthy  = "unhealthy"
	InCooldown = "in_cooldown"
	AtCapacity = "at_capacity"
	Paced      = "paced"
	ByteLimit  = "byte_limit"
)

// linesPerMinute bounds the warnings of one reason.
const linesPerMinute = 3

// shortRest is how long all proxies may rest while a pace is learned.
const shortRest = 10 * time.Second

// Reason returns the obstacle of the proxies that are nearest to being free.
func Reason(n *lease.NoMatch) string {
	switch {
	case n.OverRate, n.Paced > 0:
		return Paced
	case n.AtCapacity > 0:
		return AtCapacity
	case n.InCooldown > 0:
		return InCooldown
	case n.Closed > 0:
		return ByteLimit
	case n.Unhealthy > 0:
		return Unhealthy
	}
	return NoMatch
}

// Warner logs each reason once a minute for a target, and for a few targets only. The zero value is ready, and safe for
// concurrent use.
type Warner struct {
	mu     sync.Mutex
	since  time.Time
	warned map[[2]string]bool // by reason and target
	lines  map[string]int     // by reason
}

// Warn logs a refusal of the store. waits reports whether the request goes on waiting.
func (w *Warner) Warn(log *slog.Logger, target string, n *lease.NoMatch, waits bool) {
	reason := Reason(n)
	if harmless(n, waits) || !w.due(reason, target) {
		return
	}
	log = log.With("target", target, "reason", reason, "proxies", n.Considered)
	switch reason {
	case Paced:
		log.Warn(`the pace of a target refuses clients: let them wait longer, send fewer requests, or see its rule in "proxyfleet get targets"`)
	case AtCapacity:
		log.Warn("clients wait for capacity: add proxies, raise maxLeases (--proxies-max-leases), or lower the concurrency of the crawlers")
	case InCooldown:
		log.Warn(`a target has no proxy left: crawl it more slowly, or add proxies; "proxyfleet get cooldowns" shows the bans`,
			"next", n.RetryAfter.Round(time.Second).String())
	case ByteLimit:
		log.Warn("a target has no proxy left, because of a byte limit: raise it, or add proxies without one", "limit", n.ClosedReason)
	case Unhealthy:
		log.Warn(`a target has no proxy left, because none works: "proxyfleet get proxies" shows why`)
	default:
		log.Warn(`no proxy matches a request: compare its attributes with "proxyfleet get proxies -o wide"`)
	}
}

// harmless reports whether a refusal shows no shortage: that of a retry, of several leases at once, of a request that wakes a pool,
// or of one that waits for a pace, a short rest or a starting pool.
func harmless(n *lease.NoMatch, waits bool) bool {
	if waits && Reason(n) == InCooldown && n.RetryAfter > 0 && n.RetryAfter <= shortRest {
		return true
	}
	return n.Excluded > 0 || n.Eligible > 0 && !n.OverRate || n.Starting && (waits || n.Considered == 0) || waits && Reason(n) == Paced
}

func (w *Warner) due(reason, target string) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	if time.Since(w.since) >= time.Minute {
		w.since, w.warned, w.lines = time.Now(), map[[2]string]bool{}, map[string]int{}
	}
	key := [2]string{reason, target}
	if w.warned[key] || w.lines[reason] == linesPerMinute {
		return false
	}
	w.warned[key] = true
	w.lines[reason]++
	return true
}
