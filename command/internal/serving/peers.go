package serving

import (
	"bytes"
	"crypto/tls"
	"errors"
	"net"
	"net/http"
	"time"
)

// The limits of connections to other replicas. Each request has its own deadline for the answer.
const (
	dialTimeout      = 3 * time.Second
	handshakeTimeout = 5 * time.Second
	peerIdleTimeout  = 30 * time.Second
	idlePeers        = 64 // connections to one, for the next requests
)

// Peers returns the transport for requests to other replicas. These hold clients' tokens, so with TLS a peer must present this
// server's current certificate.
func (s *Server) Peers() *http.Transport {
	t := &http.Transport{
		DialContext:         (&net.Dialer{Timeout: dialTimeout}).DialContext,
		TLSHandshakeTimeout: handshakeTimeout,
		IdleConnTimeout:     peerIdleTimeout,
		MaxIdleConnsPerHost: idlePeers,
		DisableCompression:  true, // answers pass as they are
	}
	if s.cert != nil {
		t.TLSClientConfig = &tls.Config{
			MinVersion:         tls.VersionTLS12,
			InsecureSkipVerify: true, //nolint:gosec // the certificate itself is compared
			VerifyConnection:   s.cert.sameAs,
		}
	}
	return t
}

// sameAs refuses a peer that shows another certificate.
func (c *certificate) sameAs(peer tls.ConnectionState) error {
	if len(peer.PeerCertificates) == 0 || !bytes.Equal(peer.PeerCertificates[0].Raw, c.current().Certificate[0]) {
		return errors.New("it shows another TLS certificate than this replica: both must serve with the same one")
	}
	return nil
}
