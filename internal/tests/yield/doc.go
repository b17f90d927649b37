// Package yield holds nothing but tests. They compare, in virtual time, what one crawler gets from a simulated site through
// [github.com/proxyfleet/fleet/lease/leasehttp] with default settings, and what it gets with round-robin.
//
//	go test -v ./internal/tests/yield                                 # one line for each crawl, as fleet/round-robin
//	go test -v ./internal/tests/yield -run 'Messy/^limit$' -trace     # requests, reports and paces
//	go test -v ./internal/tests/yield -run Messy -seed 2              # other chances in the named crawls
//	go test -v ./internal/tests/yield -run Drawn -sites 200 -first 1000
//
// "make test" runs TestSample, and "make test-backends" the others.
//
// A line with SHORT misses its goal. gaps_test.go lists the crawls that are known to, with the results that they must keep. The flag
// -goals fails on those too.
package yield
