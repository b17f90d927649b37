package route

import (
	"maps"
	"net"
	"slices"

	"github.com/proxyfleet/fleet/internal/network/dial"
	"github.com/proxyfleet/fleet/internal/request/blame"
	"github.com/proxyfleet/fleet/internal/request/meter"
	"github.com/proxyfleet/fleet/lease"
	"github.com/proxyfleet/fleet/traffic"
)

// limitingStore is a store in this process with byte limits. A store in another one names the closed proxies in its receipts.
type limitingStore interface {
	// Allowance returns nil for a proxy without a limit.
	Allowance(proxy string) dial.Allowance
}

// allowance returns what the connections through a proxy spend from, or nil.
func (rt *Router) allowance(proxy string) dial.Allowance {
	if rt.limits == nil {
		return nil
	}
	return rt.limits.Allowance(proxy)
}

// spent is the allowance of a proxy that a receipt has named as closed.
type spent struct{ refusal error }

func (s spent) Err() error      { return s.refusal }
func (s spent) Spend(int) error { return s.refusal }
func (spent) Discard(net.Conn)  {}

// closed describes an attempt that a byte limit has ended, or returns nil. Another proxy may serve the request.
func (r *Route) closed(u *dial.Usage) *Error {
	refusal := u.Err()
	if refusal == nil {
		return nil
	}
	return r.failed(Error{By: Fleet, Doing: "using the proxy", evidence: blame.Unusable}, refusal)
}

// leaveClosed ends all use of the proxies that are closed by a receipt, or for lack of one. Sessions leave before transfers end,
// because the clients ask again at once. Their leases are released last, because the store may be slow.
func (rt *Router) leaveClosed(closed map[string]traffic.Closure) {
	rt.sessions.mu.Lock()
	sessions := slices.Collect(maps.Values(rt.sessions.byKey))
	rt.sessions.mu.Unlock()
	for proxy := range closed {
		rt.pool.drop(proxy)
	}
	for _, s := range sessions {
		left := s.apply(func() {
			if _, ok := closed[s.proxy]; ok {
				s.current = nil
			}
		})
		if left != nil {
			defer left.Release()
		}
	}
	rt.meter.EndFlows(func(f *meter.Flow) bool {
		c, ok := closed[f.Key.Proxy]
		if ok {
			f.Usage.Limit(spent{lease.Closure{Reason: c.Reason, Until: c.Until}.Refusal()})
		}
		return ok
	})
}
