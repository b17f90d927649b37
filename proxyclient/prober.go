package proxyclient

import (
	"context"
	"crypto/tls"
	"net"

	"github.com/proxyfleet/fleet/health"
	"github.com/proxyfleet/fleet/internal/network/dial"
)

// prober returns a prober that dials as requests do, and trusts the same sites and https proxies.
func (c Config) prober() health.Prober {
	base := c.Transport.Base
	prober := health.HTTPProber{Dialer: dial.NewNameCache(&net.Dialer{KeepAlive: -1})}
	if base != nil && base.DialContext != nil {
		prober.Dialer = dialerFunc(base.DialContext)
	}
	if base == nil || base.TLSClientConfig == nil {
		return prober
	}
	own := base.TLSClientConfig
	trust := &tls.Config{RootCAs: own.RootCAs, InsecureSkipVerify: own.InsecureSkipVerify} //nolint:gosec // set by the caller
	return health.ProberFunc(func(ctx context.Context, t health.Target) health.Result {
		t.ProxyTLS = trust
		t.TLS = trust
		result := prober.Probe(ctx, t)
		if result.Party != health.PartyTLS || trust.RootCAs == nil {
			return result
		}
		t.TLS = nil // the roots may be only those of the crawled sites
		return prober.Probe(ctx, t)
	})
}

type dialerFunc func(ctx context.Context, network, address string) (net.Conn, error)

func (f dialerFunc) DialContext(ctx context.Context, network, address string) (net.Conn, error) {
	return f(ctx, network, address)
}
