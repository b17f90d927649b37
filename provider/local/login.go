package local

import (
	"context"
	"crypto/hmac"
	"crypto/pbkdf2"
	"crypto/rand"
	"crypto/sha256"
	"fmt"
	"sync/atomic"

	"github.com/proxyfleet/fleet/internal/network/forward"
	"github.com/proxyfleet/fleet/provider"
)

// login is the stored form of credentials: a salted, slow hash.
type login struct {
	Salt       []byte `json:"salt"`
	Iterations int    `json:"iterations"`
	Hash       []byte `json:"hash"`
}

// iterations makes a hash take some tens of milliseconds. That is moderate, because it is paid per login at every start, the file
// is readable only by its owner, and passwords are usually generated.
const iterations = 100_000

// gate authenticates requests.
//
// Once it knows the right credentials, from Create or from the first match, it compares a fast keyed digest. Until then requests
// compute the slow hash one at a time.
type gate struct {
	login *login // nil if no login is required
	key   digestKey
	known atomic.Pointer[[sha256.Size]byte]
	turn  chan struct{}
}

// newGate returns the gate of a login that was read from a file.
func newGate(l *login) *gate {
	return &gate{login: l, key: newDigestKey(), turn: make(chan struct{}, 1)}
}

// newGateFor returns the gate for credentials, with a new login that takes that many iterations.
func newGateFor(c provider.Credentials, iterations int) (*gate, error) {
	if c.IsZero() {
		return newGate(nil), nil
	}
	l := &login{Salt: make([]byte, 16), Iterations: iterations}
	_, _ = rand.Read(l.Salt)
	pair := pairOf(c)
	var err error
	if l.Hash, err = l.stretch(pair); err != nil {
		return nil, err
	}
	g := newGate(l)
	g.remember(pair)
	return g, nil
}

// pairOf returns credentials as Basic authentication sends them.
func pairOf(c provider.Credentials) []byte {
	return []byte(c.Username.Reveal() + ":" + c.Password.Reveal())
}

// admits reports whether a request with that Proxy-Authorization header may pass.
func (g *gate) admits(ctx context.Context, header string) bool {
	if g.login == nil {
		return true
	}
	pair, ok := forward.ParseBasic(header)
	if !ok {
		return false
	}
	if known := g.known.Load(); known != nil {
		return g.matches(known, pair)
	}
	select {
	case g.turn <- struct{}{}:
		defer func() { <-g.turn }()
	case <-ctx.Done():
		return false
	}
	if known := g.known.Load(); known != nil {
		return g.matches(known, pair)
	}
	hash, err := g.login.stretch(pair)
	if err != nil || !hmac.Equal(hash, g.login.Hash) {
		return false
	}
	g.remember(pair)
	return true
}

func (l *login) stretch(pair []byte) ([]byte, error) {
	hash, err := pbkdf2.Key(sha256.New, string(pair), l.Salt, l.Iterations, sha256.Size)
	if err != nil {
		return nil, fmt.Errorf("hash of the credentials: %w", err)
	}
	return hash, nil
}

func (g *gate) remember(pair []byte) { g.known.Store(new(g.key.digest(pair))) }

func (g *gate) matches(known *[sha256.Size]byte, pair []byte) bool {
	digest := g.key.digest(pair)
	return hmac.Equal(known[:], digest[:])
}

// digestKey makes fast digests of credentials that mean nothing outside this process.
type digestKey [32]byte

func newDigestKey() (k digestKey) {
	_, _ = rand.Read(k[:])
	return k
}

func (k digestKey) digest(pair []byte) [sha256.Size]byte {
	mac := hmac.New(sha256.New, k[:])
	mac.Write(pair)
	return [sha256.Size]byte(mac.Sum(nil))
}
