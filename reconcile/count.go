package reconcile

import "github.com/proxyfleet/fleet/proxy"

// usage is what a record contributes to the limits. It is zero for an External proxy.
type usage struct {
	current  string // the provider that has the instance or the intent
	desired  string // the provider that the spec names
	retiring bool
	deleting bool
}

func usageOf(p *proxy.Proxy) usage {
	in := p.Status.Instance
	return usage{current: in.Provider, desired: p.Spec.Provider, retiring: in.Retiring != "", deleting: p.Deleting}
}

// instanceCount counts records by usage. A fleet has few distinct usages, so sums are cheap. The zero value is empty.
type instanceCount struct {
	records map[proxy.Key]usage
	totals  map[usage]int
}

// set replaces the usage of a record. The zero usage removes the record.
func (c *instanceCount) set(k proxy.Key, u usage) {
	if c.records == nil {
		c.records, c.totals = map[proxy.Key]usage{}, map[usage]int{}
	}
	if old, ok := c.records[k]; ok {
		delete(c.records, k)
		if c.totals[old]--; c.totals[old] == 0 {
			delete(c.totals, old)
		}
	}
	if u != (usage{}) {
		c.records[k] = u
		c.totals[u]++
	}
}

// instances returns how many records, other than except, have an instance or an intent at a provider.
func (c *instanceCount) instances(provider string, except proxy.Key) (total int) {
	for u, n := range c.totals {
		if u.current == provider {
			total += n
		}
	}
	if c.records[except].current == provider {
		total--
	}
	return total
}

// peers returns how many records share the current or the desired provider of a usage, and how many of them are being replaced.
// Records that are being deleted will not serve again, and do not count.
func (c *instanceCount) peers(of usage) (total, retiring int) {
	for u, n := range c.totals {
		if u.deleting || u.current != of.current && u.desired != of.desired {
			continue
		}
		total += n
		if u.retiring {
			retiring += n
		}
	}
	return total, retiring
}
