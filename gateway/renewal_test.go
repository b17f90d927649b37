package gateway_test

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/proxyfleet/fleet/gateway"
)

// caFor returns a CA that is valid between two times from now.
func caFor(name string, from, to time.Duration) *tls.Certificate {
	key := must(ecdsa.GenerateKey(elliptic.P256(), rand.Reader))
	template := &x509.Certificate{Subject: pkix.Name{CommonName: name}, NotBefore: time.Now().Add(from), NotAfter: time.Now().Add(to), IsCA: true, BasicConstraintsValid: true}
	return &tls.Certificate{Certificate: [][]byte{must(x509.CreateCertificate(rand.Reader, template, template, key.Public(), key))}, PrivateKey: key}
}

func TestCAIsReplacedWhenItExpires(t *testing.T) {
	var stored atomic.Pointer[tls.Certificate]
	inspectVirtually(t, func(f *inspecting) {
		f.working("a")
		issuer := func() string {
			client := f.client(1, "")
			defer client.CloseIdleConnections()
			client.Transport.(*http.Transport).TLSClientConfig.InsecureSkipVerify = true
			return must(client.Head(shop)).TLS.PeerCertificates[0].Issuer.CommonName
		}
		stored.Store(caFor("second", 0, 2*time.Hour))
		advance(59 * time.Minute)
		f.equal("warnings", strings.Count(f.log.String(), "expires soon"), 1)
		f.equal("before the expiry", issuer(), "first")
		advance(time.Minute)
		f.equal("at the expiry", issuer(), "second")

		mismatched := caFor("wrong key", 0, 9*time.Hour)
		mismatched.PrivateKey = f.ca.PrivateKey
		for _, invalid := range []*tls.Certificate{mismatched, caFor("future", 8*time.Hour, 9*time.Hour), {}} {
			stored.Store(invalid)
			advance(time.Hour)
			f.equal("with an invalid successor", issuer(), "second")
		}
		f.equal("errors", strings.Count(f.log.String(), "has expired"), 3)
		stored.Store(caFor("third", 0, time.Hour))
		advance(5 * time.Second)
		f.equal("after a late renewal", issuer(), "third")
	}, func(c *gateway.Config) {
		c.CA = *caFor("first", 0, time.Hour)
		c.RenewCA = func() (tls.Certificate, error) { return *stored.Load(), nil }
	})
}
