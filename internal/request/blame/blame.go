// Package blame finds the cause of failed attempts by comparing them.
//
// One failure rarely shows its cause: a 403 may be a ban, a private page or chance, and a failed tunnel a bad proxy or a dead host.
//
// [Judge] compares the attempts of one request. It finds proxies that fail or do not get through, and the refusals that a fixed pace,
// a classifier or a rotating proxy takes at their word. testdata/cases.json has the cases that every implementation of it must pass.
//
// [Visit.Weigh] compares all other refusals across requests, and confirms only those that nothing but the address explains:
//
//	is it chance?       refusals must come closer together than they have before     tally.go
//	is it the URL?      the URL must be served at another address, or later          compare.go
//	is it the client?   other clients, hosts and paths must be refused too           compare.go
//	is it the site?     after a series, requests wait, and a canary request is sent  hold.go, canary.go
//
// A [History] remembers what these comparisons need, as digests and in bounded memory.
package blame

import (
	"slices"

	"github.com/proxyfleet/fleet/lease"
)

// Evidence is what one attempt has shown.
type Evidence string

const (
	// None means that the attempt shows nothing, as when the client has left.
	None Evidence = ""
	// Served means that the site has answered as it should.
	Served Evidence = "served"
	// Redirected means that the site has answered with a redirect, which may still lead to a block page.
	Redirected Evidence = "redirected"
	// SiteError means that the site was reached and has failed.
	SiteError Evidence = "site_error"
	// Forbidden means that the site has refused the request, because of the proxy or of the URL.
	Forbidden Evidence = "forbidden"
	// Challenged means that the site has answered with a block page that has a sign.
	Challenged Evidence = "challenged"
	// Unanswered means that the proxy was told the destination, and has brought no answer from it.
	Unanswered Evidence = "refused"
	// Unusable means that the proxy has failed, whatever the destination.
	Unusable Evidence = "unusable"
	// Limited means that the site has asked for fewer requests.
	Limited Evidence = "limited"
	// Banned means that the caller has recognised a ban.
	Banned Evidence = "banned"
	// Unreachable means that the caller knows that this proxy does not get through to the target.
	Unreachable Evidence = "unreachable"
)

// IsValid reports whether it is one of the constants.
func (e Evidence) IsValid() bool {
	return e.Succeeded() || e.Ambiguous() || slices.Contains([]Evidence{None, Unusable, Banned, Unreachable, Late}, e)
}

// Succeeded reports whether the site has accepted the request.
func (e Evidence) Succeeded() bool { return e == Served || e == Redirected }

// Ambiguous reports whether the attempt has failed in a way that the URL may have caused.
func (e Evidence) Ambiguous() bool {
	return e.blocks() || e == Unanswered || e == SiteError || e == Limited
}

// blocks reports whether the site has denied the request.
func (e Evidence) blocks() bool { return e == Forbidden || e == Challenged }

// Refuses reports whether the site has answered with a refusal that says so.
func (e Evidence) Refuses() bool { return e == Limited || e.blocks() }

// The lengths of the series that are evidence by themselves.
const (
	bannedAfter      = 5  // forbidden URLs of one target
	unreachableAfter = 3  // unanswered attempts at a target that the proxy has served, so that an unsteady site keeps its proxies
	outdoneAfter     = 5  // the same for any URLs of a target that other proxies serve
	failedAfter      = 3  // unanswered targets that other proxies reach
	exitsFailedAfter = 10 // the same for a rotating proxy, some of whose exits are always dead
)

// Attempt is one try of a request through one proxy.
type Attempt struct {
	Proxy    string   `json:",omitzero"`
	Rotating bool     `json:",omitzero"`
	Evidence Evidence `json:",omitzero"`
	// Shed reports whether it has failed in a way by which sites shed load: with status 503, a reset or silence.
	Shed bool `json:",omitzero"`
	// Compared reports whether [Visit.Weigh] decides on it, and not [Judge].
	Compared bool `json:",omitzero"`
	Past     Past `json:",omitzero"`
}

// Past is what earlier requests have shown about the proxy of an attempt. Its counts exclude the attempt.
type Past struct {
	// Fetched reports whether the proxy has fetched this URL a moment ago.
	Fetched bool
	// Outdone reports whether the last attempt of the proxy at the target failed on this URL, which another one has fetched since.
	// After a long series of failures, any URL of the target counts.
	Outdone bool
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
	return a.fault(a.Past.Outdone || slices.ContainsFunc(attempts, func(other Attempt) bool {
		return other.Evidence.Succeeded() && other.Proxy != a.Proxy
	}))
}

// fault judges one attempt, given whether another proxy has succeeded with the same URL.
func (a Attempt) fault(outdone bool) lease.Outcome {
	switch e := a.Evidence; {
	case a.Compared:
	case e == Unusable:
		return lease.Failed
	case e == Unreachable:
		return lease.Unreachable
	case e == Limited:
		return lease.RateLimited
	case e == Banned, e.blocks() && a.isBanned(outdone):
		return lease.Banned
	case e == Unanswered && outdone:
		return a.unansweredFault()
	}
	return ""
}

// isBanned reports whether a block is about the address. On a rotating proxy a ban only changes the exit.
func (a Attempt) isBanned(outdone bool) bool {
	return outdone || a.Rotating || a.Past.Fetched || a.Past.ForbiddenURLs+1 >= bannedAfter
}

// unansweredFault judges an attempt that has not got through, although another proxy has.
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
