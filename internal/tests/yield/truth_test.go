package yield

import (
	"net/http"
	"slices"

	"github.com/proxyfleet/fleet/internal/testbed/mocknet"
)

// cause is why a site refuses a request, or a detail of that.
type cause string

const (
	ofLimit  cause = "limit"
	ofBan    cause = "ban"
	ofURL    cause = "URL"
	ofOutage cause = "outage"
	ofChance cause = "chance"
	ofClient cause = "client"
	ofLogin  cause = "login" // a cookie or a link holds for one address

	ofAddressLimit cause = "limit of an address"
	ofNetworkLimit cause = "limit of a network"
	ofSharedLimit  cause = "limit of several addresses"
	ofConcurrency  cause = "limit on concurrent requests"
	ofBlockPage    cause = "block page"
	ofConnection   cause = "failing connections"
	ofInspection   cause = "TLS inspection" // no simulated site has it
)

// when is like the function [when], for refusals with this cause.
func (c cause) when(condition func(*request) bool, a *answer) behaviour {
	return func(r *request) *answer {
		if !condition(r) {
			return nil
		}
		r.cause = c
		return a
	}
}

// truth is what a site has done so far. The lock of the site guards it.
type truth struct {
	refusals map[cause]int
	details  map[cause]bool
	statuses map[int]bool
	banned   map[int]bool // the exits that were banned, or blocked by a limit
}

func newTruth() *truth {
	return &truth{refusals: map[cause]int{}, details: map[cause]bool{}, statuses: map[int]bool{}, banned: map[int]bool{}}
}

func (t *truth) note(r *request, a *answer) {
	if r.statements == nil {
		return
	}
	t.statuses[a.status] = true
	if r.limit != nil {
		t.noteLimit(r)
	}
	switch {
	case a.status == 0, a.cut, a.think == never:
		t.details[ofConnection] = true
	case !a.refusal(), isBlockPage(r.path), a.status == http.StatusNotFound:
		return
	case a.status < http.StatusBadRequest:
		t.details[ofBlockPage] = true
	}
	t.refusals[r.cause]++
	if r.cause == ofBan {
		t.banned[r.from] = true
	}
}

// noteLimit finds out whose requests a limit counts.
func (t *truth) noteLimit(r *request) {
	t.details[ofLimit] = true
	t.details[ofConnection] = t.details[ofConnection] || r.limit.penalty == slowServing
	t.details[ofConcurrency] = t.details[ofConcurrency] || r.limit.kind == mocknet.AtOnce
	sharing, other := 0, *r
	for other.from = range r.exits {
		if r.limit.key(&other) == r.limit.key(r) {
			sharing++
		}
	}
	t.details[ofAddressLimit] = t.details[ofAddressLimit] || sharing == 1
	t.details[ofSharedLimit] = t.details[ofSharedLimit] || sharing > 1
	t.details[ofNetworkLimit] = t.details[ofNetworkLimit] || sharing > 1 && sharing < len(r.exits)
}

// mainCause returns the cause of most refusals, or "" if they are too few to be worth naming.
func (t *truth) mainCause() (main cause) {
	most := 9
	for _, c := range []cause{ofLimit, ofBan, ofURL, ofOutage, ofChance, ofClient, ofLogin} {
		if t.refusals[c] > most {
			main, most = c, t.refusals[c]
		}
	}
	return main
}

// has reports whether a cause has occurred. The caller holds the lock.
func (s *site) has(c cause) bool {
	wasClosed := s.closed != span{} && s.now() >= seconds(s.closed.from)
	switch {
	case s.truth.refusals[c] > 0, s.truth.details[c]:
		return true
	case c == ofBan:
		return len(s.truth.banned) > 0
	case c == ofOutage:
		return wasClosed
	case c == ofConnection:
		return wasClosed || len(s.firewall) > 0 || slices.ContainsFunc(s.exits, exit.isFaulty)
	}
	return false
}

func (x exit) isFaulty() bool {
	return x != exit{network: x.network, trip: x.trip, paid: x.paid, own: x.own}
}
