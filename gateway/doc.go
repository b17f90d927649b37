// Package gateway is a forward proxy in front of a lease store, for programs that take one proxy URL and nothing else.
//
// A [Gateway] speaks HTTP, CONNECT and SOCKS5 on each of its ports. It sends every tunnel and request through a leased proxy,
// and dials nothing but those proxies. Clients choose proxies by their user name:
//
//	http://[LABEL][,NAME=VALUE]...:TOKEN@gateway:8888
//
// session=NAME stays with one proxy, target=NAME is what bans are filed under, and wait=30s limits the wait for a free proxy.
// Any other name, and attr.NAME, is an attribute that the proxy must have. The host proxyfleet.invalid, requested through the
// gateway, describes a session (GET /) and takes reports on it (POST /banned, /rate_limited, /failed or /ok).
//
// Without inspection, HTTPS passes through a tunnel whose responses the gateway cannot see. With [Config.Inspect] it rotates,
// retries and paces each HTTPS request too. The clients must then trust its CA; see [LoadOrCreateCA].
package gateway
