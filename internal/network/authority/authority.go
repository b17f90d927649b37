// Package authority is the certificate authority with which the gateway ends the TLS of its clients.
package authority

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"errors"
	"fmt"
	"net"
	"sync"
	"time"
)

const (
	maxCached = 4096
	// A certificate is used for a day, and is valid for some days around that, because the clocks of clients differ.
	cacheTime = 24 * time.Hour
	clockSkew = 48 * time.Hour
)

// Authority issues certificates for hosts. It is safe for concurrent use.
type Authority struct {
	ca  tls.Certificate
	key *ecdsa.PrivateKey // of all hosts

	mu    sync.Mutex
	cache map[string]issued
}

type issued struct {
	certificate *tls.Certificate
	at          time.Time
}

// New returns the authority of a CA. The error says why clients would refuse its certificates.
func New(ca tls.Certificate) (_ *Authority, err error) {
	if len(ca.Certificate) == 0 {
		return nil, errors.New("there is no certificate")
	}
	switch ca.Leaf, err = x509.ParseCertificate(ca.Certificate[0]); {
	case err != nil:
		return nil, err
	case !ca.Leaf.IsCA, ca.Leaf.KeyUsage != 0 && ca.Leaf.KeyUsage&x509.KeyUsageCertSign == 0:
		return nil, errors.New("the certificate is not that of a CA: it needs CA:TRUE and keyCertSign")
	case time.Now().After(ca.Leaf.NotAfter):
		return nil, fmt.Errorf("the certificate expired on %s: replace it", ca.Leaf.NotAfter.Format(time.DateOnly))
	}
	a := &Authority{ca: ca, cache: map[string]issued{}}
	if a.key, err = ecdsa.GenerateKey(elliptic.P256(), rand.Reader); err != nil {
		return nil, err
	}
	if _, err := a.issue("example.com"); err != nil { // the key may not fit
		return nil, err
	}
	return a, nil
}

// NewSuccessor is [New] for a CA that must take over when another one expires.
func NewSuccessor(ca tls.Certificate, expiry time.Time) (*Authority, error) {
	next, err := New(ca)
	if err != nil {
		return nil, err
	}
	switch leaf := next.ca.Leaf; {
	case !leaf.NotAfter.After(expiry):
		return nil, errors.New("the certificate is not renewed yet")
	case leaf.NotBefore.After(expiry) && leaf.NotBefore.After(time.Now()):
		return nil, fmt.Errorf("the renewed certificate is not valid before %s", leaf.NotBefore.Format(time.RFC3339))
	}
	return next, nil
}

// CA returns the CA, with its Leaf.
func (a *Authority) CA() tls.Certificate { return a.ca }

// Expired reports whether the CA has expired. It still signs, for the clients that do not check that.
func (a *Authority) Expired() bool { return time.Now().After(a.ca.Leaf.NotAfter) }

// Certificate returns a certificate for a host name or an IP address.
func (a *Authority) Certificate(host string) (*tls.Certificate, error) {
	a.mu.Lock()
	cached := a.cache[host]
	a.mu.Unlock()
	if time.Since(cached.at) < cacheTime {
		return cached.certificate, nil
	}
	certificate, err := a.issue(host)
	if err != nil {
		return nil, err
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	for other := range a.cache { // in random order
		if len(a.cache) < maxCached {
			break
		}
		delete(a.cache, other)
	}
	a.cache[host] = issued{certificate, time.Now().Round(0)} // certificates expire by the wall clock
	return certificate, nil
}

func (a *Authority) issue(host string) (*tls.Certificate, error) {
	template := &x509.Certificate{
		Subject:   pkix.Name{Organization: []string{"inspected by proxyfleet"}},
		NotBefore: time.Now().Add(-clockSkew), NotAfter: time.Now().Add(cacheTime + clockSkew),
		KeyUsage: x509.KeyUsageDigitalSignature, ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth},
		BasicConstraintsValid: true,
	}
	if ip := net.ParseIP(host); ip != nil {
		template.IPAddresses = []net.IP{ip}
	} else {
		template.DNSNames = []string{host}
	}
	der, err := x509.CreateCertificate(rand.Reader, template, a.ca.Leaf, a.key.Public(), a.ca.PrivateKey)
	if err != nil {
		return nil, err
	}
	return &tls.Certificate{Certificate: append([][]byte{der}, a.ca.Certificate...), PrivateKey: a.key}, nil
}
