package proxyclient

import (
	"context"
	"crypto/tls"

	"github.com/proxyfleet/fleet/health"
)

// prober returns a prober that trusts the sites and https proxies that requests trust.
func (c Config) prober() health.Prober {
	base := c.Transport.Base
	if base == nil || base.TLSClientConfig == nil {
		return health.HTTPProber{}
	}
	own := base.TLSClientConfig
	trust := &tls.Config{RootCAs: own.RootCAs, InsecureSkipVerify: own.InsecureSkipVerify} //nolint:gosec // set by the caller
	return health.ProberFunc(func(ctx context.Context, t health.Target) health.Result {
		t.ProxyTLS = trust
		t.TLS = trust
		result := health.HTTPProber{}.Probe(ctx, t)
		if result.Party != health.PartyTLS || trust.RootCAs == nil {
			return result
		}
		t.TLS = nil // the roots may be only those of the crawled sites
		return health.HTTPProber{}.Probe(ctx, t)
	})
}
