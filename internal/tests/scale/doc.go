// Package scale measures a server with many proxies. It holds only tests, which need Linux; see docs/design/measurements.md.
package scale
