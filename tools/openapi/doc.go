// Package openapi tests docs/reference/openapi.yaml against the real program. It is a module of its own, so that programs which require
// proxyfleet do not see the validator and the generator of clients.
//
// The tests run the binary that PROGRAM names, or else build examples/quickstart.
package openapi
