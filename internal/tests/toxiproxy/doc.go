// Package toxiproxy tests some cells of the fault matrix in real time: curl crawls under "proxyfleet run" with its defaults, through
// four Squids with Toxiproxy in front of each. It is a module of its own, so that users of the library do not require Toxiproxy.
package toxiproxy
