package catch

import (
	"encoding/binary"
	"net/netip"
	"sync"

	"golang.org/x/sys/unix"
)

// sockaddr is the struct of that name.
type sockaddr []byte

func newSockaddr(to netip.AddrPort, is6 bool) sockaddr {
	a, family := make(sockaddr, unix.SizeofSockaddrInet6), uint16(unix.AF_INET6)
	if ip := to.Addr().As16(); is6 {
		copy(a[8:], ip[:])
	} else {
		a, family = a[:unix.SizeofSockaddrInet4], unix.AF_INET
		copy(a[4:], ip[12:])
	}
	binary.NativeEndian.PutUint16(a, family)
	binary.BigEndian.PutUint16(a[2:], to.Port())
	return a
}

// parse returns an address that is not valid unless it is one of IP.
func (a sockaddr) parse() netip.AddrPort {
	if len(a) < unix.SizeofSockaddrInet4 {
		return netip.AddrPort{}
	}
	var ip netip.Addr
	switch family := binary.NativeEndian.Uint16(a); {
	case family == unix.AF_INET:
		ip = netip.AddrFrom4([4]byte(a[4:]))
	case family == unix.AF_INET6 && len(a) >= unix.SizeofSockaddrInet6-4: // the scope is optional
		ip = netip.AddrFrom16([16]byte(a[8:])).Unmap()
	}
	return netip.AddrPortFrom(ip, binary.BigEndian.Uint16(a[2:]))
}

// generation is the least number of sockets whose peers are kept. It is not known when a socket is closed.
const generation = 1 << 15

// peers has the destinations of the latest caught sockets, by inode. The zero value is ready, and safe for concurrent use.
type peers struct {
	mu         sync.Mutex
	young, old map[uint64]sockaddr
}

func (p *peers) set(inode uint64, a sockaddr) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.young == nil || len(p.young) >= generation {
		p.young, p.old = map[uint64]sockaddr{}, p.young
	}
	p.young[inode] = a
}

func (p *peers) get(inode uint64) sockaddr {
	p.mu.Lock()
	defer p.mu.Unlock()
	if a, ok := p.young[inode]; ok {
		return a
	}
	return p.old[inode]
}
