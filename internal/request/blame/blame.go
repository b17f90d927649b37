// Package blame decides which proxies are at fault for the failed attempts of a request.
//
// One failure rarely shows its cause: a 403 may be a ban or a private page, and a refused tunnel a bad proxy or a dead host.
// [Judge] therefore compares the attempts with each other, and with what a [History] recalls of earlier requests. When a site
// refuses all addresses at once there is nothing to compare with, and the caller may be the cause as well: refusal.go decides that.
//
// docs/crawling.md has the rules as tables. testdata/cases.json has the cases that every implementation must pass. The rules
// on callers, signs and times are tested through package leasehttp.
package blame

import (
	"slices"
	"time"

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
	// Refused means that the proxy was told the destination, and did not get through to it.
	Refused Evidence = "refused"
	// Unusable means that the proxy has failed, whatever the destination.
	Unusable Evidence = "unusable"
	// Limited means that the site has asked for fewer requests.
	Limited Evidence = "limited"
	// Banned means that the caller has recognised a ban.
	Banned Evidence = "banned"
	// Unreachable means that the caller knows that this proxy does not get through to the target.
	Unreachable Evidence = "unreachable"
)

// Succeeded reports whether the site has accepted the request.
func (e Evidence) Succeeded() bool { return e == Served || e == Redirected }

// Ambiguous reports whether the attempt has failed in a way that the URL may have caused.
func (e Evidence) Ambiguous() bool { return e.blocks() || e == Refused || e == SiteError }

// blocks reports whether the site has denied the request.
func (e Evidence) blocks() bool { return e == Forbidden || e == Challenged }

// marked reports whether the answer says by itself that it is a refusal.
func (e Evidence) marked() bool { return e == Limited || e == Challenged }

// The lengths of the series that are evidence by themselves.
const (
	bannedAfter      = 5  // forbidden URLs of one target
	unreachableAfter = 3  // refusals for a target that the proxy has served, so that an unsteady site keeps its proxies
	outdoneAfter     = 5  // refusals for any URLs of a target that other proxies serve
	failedAfter      = 3  // refused targets that other proxies reach
	exitsFailedAfter = 10 // the same for a rotating proxy, some of whose exits are always dead
)

// Attempt is one try of a request through one proxy.
type Attempt struct {
	Proxy    string
	Rotating bool
	Evidence Evidence
	// Shed reports whether it has failed in a way by which sites shed load: with status 503, a reset or silence.
	Shed bool
	// Late reports whether the answer did not come within the patience of [Visit.Begin].
	Late bool
	// Body reports whether the request has a body.
	Body bool
	// Sent orders the attempt among the events of the history.
	Sent uint64
	// Took is the time from having a connection to the header of the response.
	Took time.Duration
	// RetryAfter is the time that the site has asked to wait, or 0.
	RetryAfter time.Duration
	Past       Past
}

// Past is what earlier requests have shown about the proxy of an attempt. Its counts exclude the attempt.
type Past struct {
	// Fetched reports whether the proxy has fetched this URL a moment ago.
	Fetched bool
	// Outdone reports whether the last attempt of the proxy at the target failed on this URL, which another one has fetched since.
	// After a long series of refusals, any URL of the target counts.
	Outdone bool
	// ServedTarget reports whether the proxy has served the target lately.
	ServedTarget bool
	// Refusals counts its refusals for the target in a row, without URLs that failed everywhere.
	Refusals int
	// ForbiddenURLs counts the other URLs of the target that it was forbidden in a row.
	ForbiddenURLs int
	// RefusedTargets counts the other targets for which it was at fault since it last served any.
	RefusedTargets int
	// Convincing reports whether the refusal is about the address, so that it needs no comparison.
	Convincing bool
	// Excused reports whether the success of another proxy proves nothing: the site refuses the caller at several addresses while it
	// serves other callers, or the caller was held back in between.
	Excused bool
	// Isolated reports whether the attempt was shed amid successes, as happens at every site now and then.
	Isolated bool
}

// Judge returns the fault to report for each attempt of one request, or "" where there is none. A caller may judge after every
// attempt, and report each fault when it first appears.
func Judge(attempts []Attempt) []lease.Outcome {
	faults := make([]lease.Outcome, len(attempts))
	for i, a := range attempts {
		outdone := a.Past.Outdone || slices.ContainsFunc(attempts, func(other Attempt) bool {
			return other.Evidence.Succeeded() && other.Proxy != a.Proxy
		})
		faults[i] = a.fault(outdone)
	}
	return faults
}

// fault judges one attempt, given whether another proxy has succeeded with the same URL.
func (a Attempt) fault(outdone bool) lease.Outcome {
	proven := outdone && !a.Past.Excused || a.Past.Convincing
	switch e := a.Evidence; {
	case e == Unusable:
		return lease.Failed
	case e == Unreachable:
		return lease.Unreachable
	case e == Limited && (proven || a.Rotating):
		return lease.RateLimited
	case e == Banned, e.blocks() && (proven || a.Rotating): // on a rotating proxy a ban only changes the exit
		return lease.Banned
	case proven:
		return a.failureFault()
	}
	return ""
}

// failureFault judges an attempt that has failed because of its proxy, without a word of the site about it.
func (a Attempt) failureFault() lease.Outcome {
	switch {
	case a.showsLimit():
		return lease.RateLimited
	case a.Evidence != Refused:
		return ""
	case a.Past.RefusedTargets+1 >= a.failedAfter():
		return lease.Failed
	case a.Past.ServedTarget && a.Past.Refusals+1 < unreachableAfter:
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

// showsLimit reports whether the site has shed the attempt to limit its address. Without an answer, that takes an address that gets
// through at other times.
func (a Attempt) showsLimit() bool {
	return a.Shed && !a.Rotating && (a.Past.Convincing || !a.Past.Isolated && (a.Past.ServedTarget || a.Evidence == SiteError))
}
