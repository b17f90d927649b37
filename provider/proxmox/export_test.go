package proxmox

import (
	"net/http"

	"github.com/proxyfleet/fleet/provider"
)

// Over replaces the transport of a provider that has sent nothing yet.
func Over(p provider.Provider, t http.RoundTripper) { p.(*machines).http.Transport = t }
