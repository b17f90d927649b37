package ec2

import (
	"net/http"

	"github.com/proxyfleet/fleet/provider"
)

// Over replaces the transport of a provider that has sent nothing yet.
func Over(p provider.Provider, t http.RoundTripper) {
	m, _ := provider.As[*machines](p)
	m.api.base = &http.Client{Transport: t}
}
