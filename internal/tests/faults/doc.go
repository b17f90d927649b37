// Package faults holds nothing but tests. They send each kind of request through proxies with each kind of fault, in virtual time, by
// the gateway and by [github.com/proxyfleet/fleet/lease/leasehttp] with default settings.
//
//	go test -v ./internal/tests/faults                                        # one line for each cell
//	go test -v ./internal/tests/faults -run 'Matrix/header-silent/always/gateway/query' -trace
//
// limits_test.go lists the cells that cannot keep a promise, and docs/design/reliability.md explains them. lookalike_test.go has the
// healthy crawls that look like a fault.
package faults
