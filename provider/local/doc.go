// Package local is the provider whose instances are listeners of this process: forward proxies for HTTP and CONNECT, each with its own
// listen address and optionally its own source address. docs/providers/local.md has the settings, rules and limits.
//
// The proxy uses net/http/httputil and undoes its header rewriting, because github.com/elazarl/goproxy supports no protocol upgrades
// other than WebSocket.
//
// # State
//
// Each instance is a file in the state directory with its address, port, marks, incarnation and a salted hash of its credentials. New
// reads the files and Run opens the listeners, so instances survive a restart. Calls wait for Run to start, and are transient errors
// after it has ended. If another program has taken an address, its instance is Provisioning and every Get tries again. If the address
// is no longer configured, the instance is Stopped.
//
// # Security
//
// Listeners use loopback addresses unless allowNonLoopback is set, which makes credentials mandatory. The destination of every
// connection is checked after name resolution. Link-local, multicast and metadata addresses and the provider's own listeners are
// always refused. Loopback and private addresses, addresses of this host and mail ports are refused unless the configuration allows
// them. Neighbours with public addresses, and a custom NAT64 prefix, need a firewall.
//
// Requests and responses pass unchanged, except for hop-by-hop headers.
//
// An IPv6 address that embeds an IPv4 one (mapped, 6to4, 64:ff9b::/96) is checked as that address. The addresses of this host come
// from its list of interfaces, which is cached for five seconds. While that cannot be read, proxies reach only the allowed
// destinations.
//
// # Answers
//
// A proxy answers 400 to a URL that is not absolute or a CONNECT without a port, 403 to a forbidden destination, and 407 without the
// right credentials. It answers 502 if the destination cannot be resolved or reached, and 504 if that is silent. Only tunnels keep the
// order and spelling of headers. Go's parser adds "Cache-Control: no-cache" to a message that has only "Pragma: no-cache".
package local
