// Package local is the provider whose instances are listeners of this process: forward proxies for HTTP and CONNECT, each with its own
// listen address and optionally its own source address. docs/providers/local.md has the settings, rules and limits.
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
package local
