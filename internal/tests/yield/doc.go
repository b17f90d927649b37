// Package yield holds nothing but tests. They compare, in virtual time, what one crawler gets from a simulated site through
// [github.com/proxyfleet/fleet/lease/leasehttp] with default settings, and what it gets with round-robin.
//
//	go test -v ./internal/tests/yield                                         # one line for each crawl, as fleet/round-robin
//	go test -v ./internal/tests/yield -run 'Messy/^limit$' -seeds 1 -args -trace    # requests, reports and paces
//	go test -v ./internal/tests/yield -run Drawn -sites 200 -first 1000
//	go test -v ./internal/tests/yield -run Fair -sites 200 -first 1000       # the same sites, by the time for one list of pages
//	go test -v ./internal/tests/yield -run PlainGrid -cells 150 -seeds 1      # short jobs at plain limits, against tuned and adaptive delays
//	go test -v ./internal/tests/yield -run StatementsOfDrawn -statements      # findings and decisions, checked against what each site does
//	make compare-release                                                      # fails on a crawl that is worse than with the last release
//
// "make test-simulations" runs TestSample and the crawls of realsites_test.go, and "make test-backends" the long ones.
//
// A seed repeats its run, except at about one drawn site in 300. A named crawl is judged by the median of five seeds, and one that
// allows no ban must have none in any. A line with SHORT misses its goal. gaps_test.go lists the crawls that are known to, with the
// results that they must keep. The flag -goals fails on those too.
//
// The drawn sites from 100,000 on are for published figures. Do not tune a rule on them.
package yield
