// Package traffic holds no code. Its tests and its benchmark send the traffic of ordinary clients through the gateway of the real
// program, with its default settings.
package traffic
