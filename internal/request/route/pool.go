package route

import (
	"container/list"
	"fmt"
	"net"
	"slices"
	"sync"
	"time"

	"github.com/proxyfleet/fleet/lease"
)

// The limits of idle links. Beyond a number, the oldest one is closed.
const (
	maxIdle         = 512
	maxIdlePerProxy = 64
	maxIdleTime     = 90 * time.Second
)

// Reuse says through which proxies a connection may serve several requests. Package leasehttp documents its values.
type Reuse string

// Validate returns an error that completes the name of the setting, or nil.
func (r Reuse) Validate() error {
	if !slices.Contains([]Reuse{"", "addresses", "all", "off"}, r) {
		return fmt.Errorf("must be addresses, all or off, not %.64q", r)
	}
	return nil
}

func (r Reuse) allows(e lease.Endpoint) bool {
	return !e.Rotating && r != "off" && (r == "all" || net.ParseIP(e.Host) != nil)
}

// pool keeps idle links for reuse. A link serves only a request that has leased its proxy.
type pool struct {
	limit int

	mu      sync.Mutex
	all     list.List          // of *link, oldest first
	byProxy map[string][]*link // likewise
}

// take returns the newest link with a key, or nil.
func (p *pool) take(key linkKey) *link {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, l := range slices.Backward(p.byProxy[key.proxy]) {
		if l.key == key {
			return p.remove(l)
		}
	}
	return nil
}

// put keeps a link, or closes it if it is not for reuse.
func (p *pool) put(l *link) {
	if l.key == (linkKey{}) {
		l.close()
		return
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if same := p.byProxy[l.key.proxy]; len(same) >= maxIdlePerProxy {
		p.remove(same[0]).close()
	} else if p.all.Len() >= p.limit {
		p.closeOldest()
	}
	if p.byProxy == nil {
		p.byProxy = map[string][]*link{}
	}
	p.byProxy[l.key.proxy] = append(p.byProxy[l.key.proxy], l)
	l.idle = p.all.PushBack(l)
	l.expiry = time.AfterFunc(maxIdleTime, func() { p.expire(l) })
}

func (p *pool) expire(l *link) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if l.idle != nil {
		p.remove(l).close()
	}
}

// drop closes the links of a proxy.
func (p *pool) drop(proxy string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for len(p.byProxy[proxy]) > 0 {
		p.remove(p.byProxy[proxy][0]).close()
	}
}

func (p *pool) dropAll() {
	p.mu.Lock()
	defer p.mu.Unlock()
	for p.all.Len() > 0 {
		p.closeOldest()
	}
}

func (p *pool) closeOldest() { p.remove(p.all.Front().Value.(*link)).close() }

func (p *pool) remove(l *link) *link {
	l.expiry.Stop()
	p.all.Remove(l.idle)
	l.idle = nil
	rest := slices.DeleteFunc(p.byProxy[l.key.proxy], func(other *link) bool { return other == l })
	if p.byProxy[l.key.proxy] = rest; len(rest) == 0 {
		delete(p.byProxy, l.key.proxy)
	}
	return l
}
