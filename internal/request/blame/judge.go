// Package blame finds the cause of failed attempts by comparing them.
//
// One failure rarely shows its cause: a 403 may be a ban, a private page or chance, and a failed tunnel a bad proxy or a dead host.
//
// [Judge] compares the attempts of one request. It finds proxies that fail or do not get through, and the refusals that need no
// comparison because of a fixed pace, a classifier or a rotating proxy. testdata/cases.json has the cases that it must pass.
//
// [Visit.Weigh] compares all other refusals across requests, and confirms only those that nothing but the address explains:
//
//	is it chance?       refusals must come closer together than they have before     compare
//	                    and a slowdown must lower their share                        evidence, chance
//	is it the URL?      the URL must be served at another address, or later          compare
//	is it the client?   other clients, hosts and paths must be refused too           compare
//	is it the site?     after a series, requests wait, and a canary request is sent  hold
//
// A [History] remembers what these comparisons need, as digests and in bounded memory. A [Visit] is one request's view of it.
//
// # Terms
//
//   - A site is one part of a target, with a pace of its own. Most targets have one part.
//   - A reach is the host or section to which the limit of a site is confined.
//   - A caller is a client as a site can tell it from others: by key, cookies, User-Agent or sticky session.
//   - A series is the refusals that no page has followed. A cluster is refusals that are too close together for chance.
//   - A refusal is cleared once its URL has been served, and confirmed once it is blamed on its address and reported.
//   - An address is proven while its last answer is a page.
//   - A hold keeps back the requests of a site or a caller, and lets single ones pass to find the cause.
//   - A 429 is believed first: its URL waits once before it is blamed (package urlwait).
//   - A bar keeps one URL or one caller from one proxy for a time.
//
// Package evidence has the attempts and the verdicts. The rules read it and return conclusions, which order.go applies.
//
// The comment of a rule says which behavior of sites it serves, and names a test that fails without it, if one is known. A "crawl" there is
// a simulated crawl in internal/tests/yield.
//
// If a client with a cookie or key gets only 429s and the canary request succeeds, the cause may be its login or a run of bad URLs.
// After 12 s, the request that tests for recovery therefore returns the site's response, so that its worker brings a new URL. A real
// limit then costs one page for each test. Once waiting has helped at a site, that begins only after 70 s.
package blame

import (
	"slices"

	"github.com/proxyfleet/fleet/internal/request/classify"
	"github.com/proxyfleet/fleet/lease"
)

// The lengths of the series that show a fault without any other comparison.
const (
	bannedAfter      = 5  // forbidden URLs of one target
	unreachableAfter = 3  // unanswered attempts at a target that the proxy has served, so that an unsteady site keeps its proxies
	anyURLAfter      = 5  // the same for any URLs of a target that other proxies serve
	failedAfter      = 3  // unanswered targets that other proxies reach
	exitsFailedAfter = 10 // the same for a rotating proxy, some of whose exits are always dead
)

// Attempt is one try of a request through one proxy.
type Attempt struct {
	Proxy    string
	Rotating bool
	Kind     classify.Kind
	// Compared reports whether [Visit.Weigh] decides on it, and not [Judge].
	Compared bool
	Past     Past
}

// Past is what earlier requests have shown about the proxy of an attempt. Its counts exclude the attempt.
type Past struct {
	// Fetched reports whether the proxy has fetched this URL a moment ago.
	Fetched bool
	// ServedElsewhere reports whether the last attempt of the proxy at the target failed on this URL, which another one has fetched since.
	// After a long series of failures, any URL of the target counts.
	ServedElsewhere bool
	// ServedTarget reports whether the proxy has served the target lately.
	ServedTarget bool
	// Unanswered counts its unanswered attempts at the target in a row, without URLs that failed everywhere.
	Unanswered int
	// ForbiddenURLs counts the other URLs of the target that it was forbidden in a row.
	ForbiddenURLs int
	// UnreachedTargets counts the other targets for which it was at fault since it last served any.
	UnreachedTargets int
}

// Judge returns the fault to report for each attempt of one request, or "" where there is none. A caller may judge after every
// attempt, and report each fault when it first appears.
func Judge(attempts []Attempt) []lease.Outcome {
	faults := make([]lease.Outcome, len(attempts))
	for i, a := range attempts {
		faults[i] = a.faultAmong(attempts)
	}
	return faults
}

// faultAmong judges one of the attempts of a request.
func (a Attempt) faultAmong(attempts []Attempt) lease.Outcome {
	return a.fault(a.Past.ServedElsewhere || slices.ContainsFunc(attempts, func(other Attempt) bool {
		return other.Kind.Succeeded() && other.Proxy != a.Proxy
	}))
}

// fault judges one attempt, given whether another proxy has succeeded with the same URL.
func (a Attempt) fault(servedElsewhere bool) lease.Outcome {
	switch e := a.Kind; {
	case a.Compared:
	case e == classify.Unusable:
		return lease.Failed
	case e == classify.Unreachable:
		return lease.Unreachable
	case e == classify.Limited:
		return lease.RateLimited
	case e == classify.Banned, e.Denies() && a.isBanned(servedElsewhere):
		return lease.Banned
	case e == classify.Unanswered && servedElsewhere:
		return a.unansweredFault()
	}
	return ""
}

// isBanned reports whether a block is about the address. Sites deny private URLs to every address, so one denial shows no ban. On a rotating
// proxy a ban only changes the exit. TestCases fails without it.
func (a Attempt) isBanned(servedElsewhere bool) bool {
	return servedElsewhere || a.Rotating || a.Past.Fetched || a.Past.ForbiddenURLs+1 >= bannedAfter
}

// unansweredFault judges an attempt that has not got through, although another proxy has. An unsteady site drops some connections of good
// proxies too. TestCases fails without it.
func (a Attempt) unansweredFault() lease.Outcome {
	switch {
	case a.Past.UnreachedTargets+1 >= a.failedAfter():
		return lease.Failed
	case a.Past.ServedTarget && a.Past.Unanswered+1 < unreachableAfter:
		return ""
	}
	return lease.Unreachable
}

func (a Attempt) failedAfter() int {
	if a.Rotating {
		return exitsFailedAfter
	}
	return failedAfter
}
