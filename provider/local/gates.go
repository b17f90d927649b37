package local

import (
	"crypto/sha256"
	"fmt"
	"sync"

	"github.com/proxyfleet/fleet/provider"
)

// maxGates is for how many credentials the gates are remembered.
const maxGates = 1024

// gates makes the gates of new instances, and computes the slow hash once for equal credentials. On a starved machine the hash
// can outlast the deadline of a Create; the next attempt then finds it done.
type gates struct {
	derive func(provider.Credentials) (*gate, error)
	key    digestKey

	mu   sync.Mutex
	made map[[sha256.Size]byte]func() (*gate, error) // by the digest of the credentials
}

func newGates(iterations int) *gates {
	return &gates{
		derive: func(c provider.Credentials) (*gate, error) { return newGateFor(c, iterations) },
		key:    newDigestKey(),
		made:   map[[sha256.Size]byte]func() (*gate, error){},
	}
}

// of returns the gate for credentials. Calls for other credentials do not wait for its hash.
func (g *gates) of(c provider.Credentials) (*gate, error) {
	digest := g.key.digest(pairOf(c))
	g.mu.Lock()
	made := g.made[digest]
	if made == nil {
		if len(g.made) == maxGates {
			clear(g.made)
		}
		made = sync.OnceValues(func() (*gate, error) { return g.derive(c) })
		g.made[digest] = made
	}
	g.mu.Unlock()
	return made()
}

// storedGates gives the instances with equal stored logins one gate, so that a start costs one slow hash for all of them.
type storedGates map[string]*gate

func (s storedGates) of(l *login) *gate {
	key := fmt.Sprint(l) // its fields
	if s[key] == nil {
		s[key] = newGate(l)
	}
	return s[key]
}
