package share

import (
	"crypto/ecdh"
	"crypto/hpke"
	"encoding/json"

	"github.com/proxyfleet/fleet/lease"
	"github.com/proxyfleet/fleet/secret"
)

// sentEndpoint is an endpoint whose credentials only one client can read. They thus stay out of the engine's slow log and MONITOR.
type sentEndpoint struct {
	lease.Endpoint
	User, Password struct{} `json:",omitzero"` // hide those of Endpoint
	Login          []byte   `json:",omitzero"`
}

func kem() hpke.KEM { return hpke.DHKEM(ecdh.X25519()) }

func seal(e lease.Endpoint, publicKey []byte) (sentEndpoint, error) {
	sent := sentEndpoint{Endpoint: e}
	if e.User.IsZero() && e.Password.IsZero() {
		return sent, nil
	}
	key, err := kem().NewPublicKey(publicKey)
	if err != nil {
		return sent, err
	}
	login, err := json.Marshal([2][]byte{[]byte(e.User.Reveal()), []byte(e.Password.Reveal())})
	if err == nil {
		sent.Login, err = hpke.Seal(key, hpke.HKDFSHA256(), hpke.AES128GCM(), nil, login)
	}
	return sent, err
}

func (s sentEndpoint) open(key hpke.PrivateKey) (lease.Endpoint, error) {
	e := s.Endpoint
	if s.Login == nil {
		return e, nil
	}
	text, err := hpke.Open(key, hpke.HKDFSHA256(), hpke.AES128GCM(), nil, s.Login)
	if err != nil {
		return e, err
	}
	var login [2][]byte
	err = json.Unmarshal(text, &login)
	e.User, e.Password = secret.New(string(login[0])), secret.New(string(login[1]))
	return e, err
}
