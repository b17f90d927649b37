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
// # The way of a request
//
//  1. gateway.go accepts the connection and recognises its protocol.
//  2. login.go checks the token and reads the user name; address.go checks the destination.
//  3. tunnel.go and plain.go pass it to internal/route, which leases, dials, retries and reports, as it does for package leasehttp.
//     inspect.go turns a tunnel to a host of [Config.Inspect] into plain requests.
//  4. refusal.go turns any error into an answer.
package gateway
