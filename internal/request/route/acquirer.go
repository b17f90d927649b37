package route

import (
	"context"
	"time"

	"github.com/proxyfleet/fleet/internal/request/history"
	"github.com/proxyfleet/fleet/internal/request/keeper"
	"github.com/proxyfleet/fleet/internal/request/room"
	"github.com/proxyfleet/fleet/lease"
)

// defaultTTL is how long the leases of a killed gateway or crawler stay open in the store of another process.
const defaultTTL = 20 * time.Second

// leaseSource is what all routes of a router need to get leases.
type leaseSource struct {
	keeper  keeper.Keeper
	room    *room.Room
	gateway bool // as in Config
	ownTTL  bool // Config.TTL is set
}

// acquirer gets new leases for one route from the store. It keeps to the route's exclusions and spends its wait. Each lease takes one
// [search].
type acquirer struct {
	source   *leaseSource
	request  *Request
	visit    history.Visit
	attempts *attempts
	wait     *waitBudget
	excluded *exclusions
	fallback *fallbackPlan

	ttl        time.Duration
	requestID  string // of the next lease, or ""
	probeFirst bool   // as in history.Opening

	part      string // of the target, as of the last turn
	owesTurn  bool   // its tunnel has not waited, because it may be that of a browser
	foundNone bool   // the store has had no proxy for the route
	moved     bool   // as in the last grant
	detour    bool   // the store has not moved the session to the proxy of the last grant
}

// preference is what a leaser may change about the next lease.
type preference struct {
	target  string
	avoid   []string      // proxies to use only if no other is free
	stay    time.Duration // as in lease.Request
	session *Session      // that will share the lease, or nil
}

func (a *acquirer) usualPreference() preference {
	return preference{target: a.request.Target, avoid: a.excluded.avoided(a.attempts, a.fallback.drops.proxies), stay: a.wait.stay}
}

// leaseRequest returns the request for a lease, without its exclusions and its wait.
func (a *acquirer) leaseRequest(target string, stay time.Duration) lease.Request {
	if a.excluded.follows != "" && a.attempts.count() > 0 { // the retry of a redirect waits out a backoff like a session
		stay = a.wait.left
	}
	return lease.Request{
		ID: a.requestID, Selector: a.request.Selector, Target: target, Session: a.request.Session, Client: a.request.Client,
		TTL: a.ttl, Transient: a.source.gateway, Count: 1, Spread: true, Stay: stay, Follows: a.excluded.follows,
		Owner: a.request.Owner, Attempt: a.attempts.count(),
	}
}

// acquire leases a proxy that is not excluded, within the remaining wait.
func (a *acquirer) acquire(ctx context.Context, p preference) (*keeper.Lease, error) {
	s := search{acquirer: a, next: a.leaseRequest(p.target, p.stay), avoid: p.avoid, session: p.session, end: a.wait.end()}
	s.probing = a.source.gateway || a.probeFirst || a.attempts.count()+len(p.avoid)+len(a.excluded.bars) > 0 || p.stay > 0
	return s.run(ctx)
}
