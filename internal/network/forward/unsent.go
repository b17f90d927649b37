package forward

import "net/http"

// The values of Proxy-Status by which the proxies of this module say that they have not connected to the site.
const (
	Unreached  = "proxyfleet; error=destination_unavailable"
	Prohibited = "proxyfleet; error=destination_ip_prohibited"
)

// IsUnsent reports whether the header of a response has one of those values, so that even a POST may be sent again.
func IsUnsent(h http.Header) bool {
	status := h.Get("Proxy-Status")
	return status == Unreached || status == Prohibited
}
