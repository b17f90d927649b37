package lease

import (
	"maps"
	"slices"
	"time"

	"github.com/proxyfleet/fleet/lease/internal/index"
)

// Closure takes the proxies of a selector out of service, as a byte limit does. They get no lease, renewals return [ErrProxyGone],
// and reports of [Failed] and [Unreachable] on them have no effect.
type Closure struct {
	// Selector is as in a [Request]. The store takes ownership of it.
	Selector map[string]string
	// Reason is the text for NoMatch.ClosedReason.
	Reason string
	// Until is when the owner of the store expects to end the closure, for NoMatch.RetryAfter. Defaults to unknown.
	Until time.Time
}

// Covers reports whether the closure applies to a proxy with these attributes.
func (c Closure) Covers(attributes map[string]string) bool {
	return index.Matches(c.Selector, attributes)
}

// Refusal returns the error for a request that could use only one proxy, which the closure covers.
func (c Closure) Refusal() *NoMatch {
	return &NoMatch{Considered: 1, Unhealthy: 1, Closed: 1, ClosedReason: c.Reason, RetryAfter: max(time.Until(c.Until), 0)}
}

// SetClosures replaces all closures. They also apply to proxies that are set later. It visits every proxy.
func (m *Memory) SetClosures(all []Closure) {
	m.mu.Lock()
	defer m.unlock()
	m.advance()
	m.closures = slices.SortedStableFunc(slices.Values(all), func(a, b Closure) int { return b.Until.Compare(a.Until) })
	for _, p := range m.members {
		if c := m.closures.of(p.candidate); p.known && c != p.closure {
			p.closure = c
			m.touched.proxy(p)
		}
	}
}

// closureList holds the closures, the one that ends last first.
type closureList []Closure

// of returns the closure of a proxy, or nil.
func (l closureList) of(c *Candidate) *Closure {
	for i := range l {
		if l[i].Covers(c.Attributes) {
			return &l[i]
		}
	}
	return nil
}

// closedReason returns the reason of a closure that covers proxies of a selector, ordinary ones if possible. The caller knows that
// there is one.
func (m *Memory) closedReason(selector map[string]string) string {
	if len(m.closures) == 1 {
		return m.closures[0].Reason
	}
	for _, fallback := range []bool{false, true} {
		for _, c := range m.closures {
			q := index.Query[*member]{Selector: map[string]string{}, Fallback: fallback}
			maps.Copy(q.Selector, selector)
			maps.Copy(q.Selector, c.Selector)
			if index.Matches(selector, q.Selector) && m.index.CensusFor(&q, m.now).Counts[index.Closed] > 0 {
				return c.Reason
			}
		}
	}
	return m.closures[0].Reason
}

func (a *Availability) close(key string, c *Closure) {
	if a.Closed == nil {
		a.Closed = map[string]string{}
	}
	a.Closed[key] = c.Reason
}

// excuses reports whether an outcome may be due to the closure of the proxy, which ends its transfers. p may be nil.
func (p *member) excuses(o Outcome) bool {
	return p != nil && p.closure != nil && (o == Failed || o == Unreachable)
}
