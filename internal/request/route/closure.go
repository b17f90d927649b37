package route

import (
	"maps"
	"net"
	"slices"
	"strings"

	"github.com/proxyfleet/fleet/internal/network/dial"
	"github.com/proxyfleet/fleet/internal/request/blame"
	"github.com/proxyfleet/fleet/internal/request/meter"
	"github.com/proxyfleet/fleet/lease"
	"github.com/proxyfleet/fleet/traffic"
)

// limitingStore is a store in this process with byte limits. A store in another one names the closed proxies in its receipts.
type limitingStore interface {
	// Allowance returns nil for a proxy without a limit. The country is that of a [traffic.Key].
	Allowance(proxy, country string) dial.Allowance
}

// allowance returns what the connection of an attempt spends from, or nil.
func (rt *Router) allowance(a *attempt) dial.Allowance {
	if rt.limits == nil {
		return nil
	}
	return rt.limits.Allowance(a.Proxy, a.flow.Key.Country)
}

// countryOn returns the country that the request chooses on a proxy that serves any, or "".
func (r *Route) countryOn(l lease.Lease) string {
	if l.Proxy.Attributes["country"] != "*" {
		return ""
	}
	return strings.ToLower(r.request.Selector["country"])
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
	proxies := map[string]bool{} // a session for another country gets its proxy and its exit again
	for key := range closed {
		proxy, _, _ := strings.Cut(key, "@")
		proxies[proxy] = true
		rt.pool.drop(proxy)
	}
	for _, s := range sessions {
		left := s.apply(func() {
			if proxies[s.proxy] {
				s.current = nil
			}
		})
		if left != nil {
			defer left.Release()
		}
	}
	rt.meter.EndFlows(func(f *meter.Flow) bool {
		c, ok := closed[f.Key.ReceiptKey()]
		if ok {
			f.Usage.Limit(spent{lease.Closure{Reason: c.Reason, Until: c.Until}.Refusal()})
		}
		return ok
	})
}
