package startup

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/proxyfleet/fleet/health"
	"github.com/proxyfleet/fleet/listsource"
	"github.com/proxyfleet/fleet/proxy"
)

const (
	maxReasons = 5
	// staleVerdict is how long a failure that an earlier process has stored does not count. The next probe is due by then.
	staleVerdict = time.Minute
)

// Census counts the proxies of a fleet by what is known of them.
type Census struct {
	// Total is the number of proxies, and Healthy the number of those that can be leased.
	Total, Healthy int
	// Reading reports whether a source will add proxies, and Pools whether a pool may.
	Reading, Pools bool

	failed  int
	reasons map[string]reason // by cause
	sources []string          // the problems of lists
}

// reason is one cause of failures, with the first proxy as an example.
type reason struct {
	proxies int
	example string
}

// AddProxy counts a proxy of a fleet that has started at a time.
func (c *Census) AddProxy(p *proxy.Proxy, started time.Time) {
	message, final := problem(p, started)
	c.add(p, message, final)
}

func (c *Census) add(p *proxy.Proxy, message string, final bool) {
	c.Total++
	if final {
		c.failed++
	}
	if message == "" {
		return
	}
	if c.reasons == nil {
		c.reasons = map[string]reason{}
	}
	cause := causeOf(message)
	r := c.reasons[cause]
	if r.proxies++; r.example == "" {
		r.example = p.Name + ": " + message
	}
	c.reasons[cause] = r
}

// problem returns why a proxy does not work, if that is known, and reports whether waiting is unlikely to help.
func problem(p *proxy.Proxy, started time.Time) (message string, final bool) {
	for _, t := range []proxy.ConditionType{proxy.Resolved, proxy.Provisioned} {
		if c, ok := p.Status.Condition(t); ok && c.Status == proxy.False && (t == proxy.Resolved || p.Status.Phase == proxy.Failed) {
			return c.Reason + ": " + c.Message, true
		}
	}
	c, ok := p.Status.Condition(proxy.Healthy)
	if !ok || c.Status == proxy.True {
		return "", false
	}
	return c.Message, !stale(p, started) && (p.Spec.Mode == proxy.External || c.Status == proxy.False && !mayBoot(causeOf(c.Message)))
}

// stale reports whether the health of a proxy may be that which an earlier process has stored. Stored times are whole seconds.
func stale(p *proxy.Proxy, started time.Time) bool {
	restored := p.Created.Std().Before(started.Truncate(time.Second))
	return restored && !p.Status.LastHealthCheckTime.Std().After(started) && time.Since(started) < staleVerdict
}

func causeOf(message string) string {
	cause, _, _ := strings.Cut(message, ":")
	return cause
}

// mayBoot reports whether an instance fails its probes in that way while it boots.
func mayBoot(cause string) bool {
	return slices.Contains([]health.Party{health.PartyDial, health.PartyTimeout, health.PartyProxyProtocol}, health.Party(cause))
}

// AddSource counts the source of a list. The status is zero before the first read.
func (c *Census) AddSource(name string, s listsource.Status) {
	switch {
	case s.Problem != "":
		c.sources = append(c.sources, fmt.Sprintf("the list %s: %s", name, s.Problem))
	case s.LastSuccess.IsZero():
		c.Reading = true
	}
}

func (c Census) pending() int { return max(0, c.Total-c.Healthy-c.failed) }

// String describes the census in one line.
func (c Census) String() string {
	if c.Total == 0 && c.Reading {
		return "reading the list"
	}
	text := fmt.Sprintf("%d of %d healthy", c.Healthy, c.Total)
	if n := c.pending(); n > 0 {
		text += fmt.Sprintf(", %d pending", n)
	}
	if c.failed > 0 {
		text += fmt.Sprintf(", %d failed (%s)", c.failed, strings.Join(c.causes(), ", "))
	}
	return text
}

// Progress is like String, and adds an example of the most frequent failure while no proxy works.
func (c Census) Progress() string {
	if causes := c.causes(); c.Healthy == 0 && len(causes) > 0 {
		return fmt.Sprintf("%v; %s", c, c.reasons[causes[0]].example)
	}
	return c.String()
}

// causes returns the most frequent causes of failures.
func (c Census) causes() []string {
	causes := slices.SortedFunc(maps.Keys(c.reasons), func(a, b string) int {
		return cmp.Or(cmp.Compare(c.reasons[b].proxies, c.reasons[a].proxies), cmp.Compare(a, b))
	})
	return causes[:min(len(causes), maxReasons)]
}

// blamesProbeURL reports whether a cause may lie beyond the proxy.
func blamesProbeURL(cause string) bool {
	return slices.Contains([]health.Party{health.PartyProxyRefusal, health.PartyTLS, health.PartyTarget, health.PartyStatus, health.PartyTimeout},
		health.Party(cause))
}

// explanation returns the end of a sentence, with a line for each reason.
func (c Census) explanation() string {
	lines := slices.Sorted(slices.Values(c.sources))
	for _, cause := range c.causes() {
		r := c.reasons[cause]
		lines = append(lines, fmt.Sprintf("%d of %d, such as %s", r.proxies, c.Total, r.example))
	}
	if len(lines) == 0 {
		return ": " + c.String()
	}
	return ":\n  " + strings.Join(lines, "\n  ")
}
