package local

import (
	"fmt"
	"net"
	"net/netip"
	"slices"
	"sync"
	"time"

	"github.com/proxyfleet/fleet/internal/network/destination"
)

// hostAge is how long interface addresses are cached. A host may have thousands, and every connection needs them.
const hostAge = 5 * time.Second

// host knows this host's addresses: those of its interfaces, and those of the pool, which may be local only by a route.
type host struct {
	pool       pool
	interfaces func() ([]netip.Prefix, error)

	mu    sync.Mutex
	known map[netip.Addr]bool
	links map[netip.Prefix]bool
	until time.Time // when known and links are too old
}

func newHost(p pool) *host { return &host{pool: p, interfaces: interfaceAddresses} }

// has reports whether a, as returned by destination.Embedded, belongs to this host. It fails if the interfaces cannot be read.
func (h *host) has(a netip.Addr) (bool, error) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if err := h.refresh(); err != nil {
		return false, err
	}
	return h.known[a], nil
}

// onLink reports whether a, or the address embedded in it, is in the network of an interface. It fails like has.
func (h *host) onLink(a netip.Addr) (bool, error) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if err := h.refresh(); err != nil {
		return false, err
	}
	a, embedded := a.WithZone(""), destination.Embedded(a)
	for link := range h.links {
		if link.Contains(a) || link.Contains(embedded) {
			return true, nil
		}
	}
	return false, nil
}

func (h *host) refresh() error {
	now := time.Now()
	if now.Before(h.until) {
		return nil
	}
	found, err := h.interfaces()
	if err != nil {
		return fmt.Errorf("the addresses of this host are not known: %w", err)
	}
	h.known = map[netip.Addr]bool{}
	h.links = map[netip.Prefix]bool{}
	h.until = now.Add(hostAge)
	for _, own := range slices.Concat(h.pool.listen, h.pool.source) {
		h.known[destination.Embedded(own)] = true
	}
	for _, own := range found {
		h.known[destination.Embedded(own.Addr())] = true
		if own.Bits() == 128 { // DHCPv6 assigns an address without the length of its network, which is 64 bits
			own = netip.PrefixFrom(own.Addr(), 64)
		}
		if !own.IsSingleIP() {
			h.links[own.Masked()] = true
		}
	}
	return nil
}

// interfaceAddresses returns the addresses of all interfaces, each with the length of its network.
func interfaceAddresses() ([]netip.Prefix, error) {
	found, err := net.InterfaceAddrs()
	if err != nil {
		return nil, err
	}
	var all []netip.Prefix
	for _, f := range found {
		prefix, err := netip.ParsePrefix(f.String())
		if err != nil {
			return nil, err
		}
		all = append(all, prefix)
	}
	return all, nil
}
