// Package shutdown holds only tests: each callback of a program gets a call that never returns. No dead proxy may be leased, no
// instance may leak, and the shutdown must end with an error that names the call.
package shutdown
