package forward

// The values of Proxy-Status by which the proxies of this module say that they have not connected to the site.
const (
	Unreached  = "proxyfleet; error=destination_unavailable"
	Prohibited = "proxyfleet; error=destination_ip_prohibited"
)
