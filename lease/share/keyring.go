package share

import (
	"crypto/aes"
	"crypto/cipher"
	"crypto/ecdh"
	"crypto/hkdf"
	"crypto/rand"
	"crypto/sha256"
	"encoding/json"
	"sync"

	"github.com/proxyfleet/fleet/lease"
	"github.com/proxyfleet/fleet/secret"
)

// maxPeers bounds the ciphers that a keyring caches.
const maxPeers = 4096

// keyring encrypts credentials between two processes, so that they stay out of the engine's slow log and MONITOR. It does not
// authenticate peers; the engine does. It is safe for concurrent use.
type keyring struct {
	private *ecdh.PrivateKey

	mu      sync.Mutex
	ciphers map[string]cipher.AEAD // by public key, because a key exchange costs more than a grant
}

// sentEndpoint is an endpoint with encrypted credentials.
type sentEndpoint struct {
	lease.Endpoint
	User, Password   struct{} `json:",omitzero"` // hide those of Endpoint
	Login, PublicKey []byte   `json:",omitzero"`
}

func newKeyring() (*keyring, error) {
	private, err := ecdh.X25519().GenerateKey(rand.Reader)
	return &keyring{private: private, ciphers: map[string]cipher.AEAD{}}, err
}

func (k *keyring) publicKey() []byte { return k.private.PublicKey().Bytes() }

func (k *keyring) seal(e lease.Endpoint, peer []byte) (sentEndpoint, error) {
	if e.User.IsZero() && e.Password.IsZero() {
		return sentEndpoint{Endpoint: e}, nil
	}
	aead, err := k.cipherFor(peer)
	if err != nil {
		return sentEndpoint{}, err
	}
	login, err := json.Marshal([2][]byte{[]byte(e.User.Reveal()), []byte(e.Password.Reveal())})
	return sentEndpoint{Endpoint: e, Login: aead.Seal(nil, nil, login, nil), PublicKey: k.publicKey()}, err
}

func (k *keyring) open(s sentEndpoint) (lease.Endpoint, error) {
	e := s.Endpoint
	if s.Login == nil {
		return e, nil
	}
	aead, err := k.cipherFor(s.PublicKey)
	if err != nil {
		return e, err
	}
	text, err := aead.Open(nil, nil, s.Login, nil)
	if err != nil {
		return e, err
	}
	var login [2][]byte
	err = json.Unmarshal(text, &login)
	e.User, e.Password = secret.New(string(login[0])), secret.New(string(login[1]))
	return e, err
}

func (k *keyring) cipherFor(peer []byte) (_ cipher.AEAD, err error) {
	k.mu.Lock()
	defer k.mu.Unlock()
	if len(k.ciphers) > maxPeers {
		clear(k.ciphers)
	}
	if k.ciphers[string(peer)] == nil {
		k.ciphers[string(peer)], err = k.exchange(peer)
	}
	return k.ciphers[string(peer)], err
}

func (k *keyring) exchange(peer []byte) (cipher.AEAD, error) {
	public, err := ecdh.X25519().NewPublicKey(peer)
	if err != nil {
		return nil, err
	}
	shared, err := k.private.ECDH(public)
	if err != nil {
		return nil, err
	}
	key, err := hkdf.Key(sha256.New, shared, nil, "proxyfleet lease/share", 32)
	if err != nil {
		return nil, err
	}
	block, err := aes.NewCipher(key)
	if err != nil {
		return nil, err
	}
	return cipher.NewGCMWithRandomNonce(block)
}
