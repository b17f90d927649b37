package route

import (
	"cmp"
	"errors"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/proxyfleet/fleet/internal/network/dial"
	"github.com/proxyfleet/fleet/internal/request/blame"
	"github.com/proxyfleet/fleet/internal/request/blockpage"
	"github.com/proxyfleet/fleet/internal/request/quota"
	"github.com/proxyfleet/fleet/lease"
)

// Failure is the step at which the attempt of a [Delegate]'s client has failed.
type Failure string

// The values of [Failure]. The API documents them.
const (
	NoConnection Failure = "connect"
	NoTunnel     Failure = "tunnel"
	NoResponse   Failure = "response"
	BrokenBody   Failure = "body"
	Canceled     Failure = "canceled"
)

// Seen is the result of such an attempt: a status or a failure.
type Seen struct {
	Status  int
	Header  http.Header
	Failure Failure
	// Took is the time to the header of the response. Defaults to the time since the grant.
	Took time.Duration
	// Blocked reports whether a block-page matcher has matched.
	Blocked bool
	// Declared replaces the verdict on the response, and is not compared. It is empty, OK or Banned.
	Declared lease.Outcome
}

var errOfClient = errors.New("reported by the client")

// BlockHeaders returns the names, in lower case, of the headers that can turn a response with status 200 into a block page.
func BlockHeaders(signs lease.Signs) []string {
	names := blockpage.ChallengeHeaders()
	if name, _, _ := strings.Cut(signs.Header, ":"); name != "" && !IsPrivateHeader(name) {
		names = append(names, name)
	}
	return lowered(names)
}

// WantedHeaders returns the names, in lower case, of the headers that the verdict on a response depends on.
func WantedHeaders(signs lease.Signs) []string {
	return lowered(slices.Concat(quota.Headers(), BlockHeaders(signs), dial.SignHeaders(), []string{"Server", "X-Squid-Error"}))
}

// IsPrivateHeader reports whether a header of a response may hold a cookie or a query, which clients keep to themselves.
func IsPrivateHeader(name string) bool {
	return strings.EqualFold(name, "Set-Cookie") || strings.EqualFold(name, "Location")
}

func lowered(names []string) []string {
	for i, name := range names {
		names[i] = strings.ToLower(name)
	}
	slices.Sort(names)
	return slices.Compact(names)
}

func (s Seen) response() *http.Response {
	return &http.Response{StatusCode: s.Status, Header: s.Header, Body: http.NoBody}
}

func (s Seen) wasSent() bool { return s.Failure != NoConnection && s.Failure != NoTunnel }

func (s Seen) failure(rotating bool) Error {
	switch s.Failure {
	case NoConnection:
		return Error{By: Proxy, Doing: "opening a connection", evidence: blame.Unusable}
	case NoTunnel:
		if sign := dial.SignOf(s.Status, s.Header, rotating); sign != "" {
			return vendorFailure(&dial.Error{Status: s.Status, Sign: sign})
		}
		return refusalFailure(s.Status)
	case NoResponse:
		return Error{By: Target, Doing: "waiting for the response", evidence: blame.Unanswered, shed: true}
	case BrokenBody:
		return Error{By: Target, Doing: "reading the body", evidence: blame.SiteError}
	default:
		return abandoned()
	}
}

// verdictAlone is the verdict on an attempt whose request is unknown. [Delegate.Acquire] decides whether a retry is safe.
func (s Seen) verdictAlone(signs lease.Signs) Verdict {
	resp := s.response() //nolint:bodyclose // it has none
	switch {
	case s.Failure != "":
		return VerdictOnFailure(s.failure(false).By)
	case s.Declared == lease.OK:
		return Verdict{Outcome: lease.OK}
	case s.Declared == lease.Banned, s.Blocked, blockpage.HasSign(signs, resp, nil):
		return Verdict{lease.Banned, true}
	case s.Status == http.StatusProxyAuthRequired:
		return VerdictOnFailure(Proxy)
	}
	return VerdictOnResponse(resp)
}

// see classifies what a client has seen.
func (x *exchange) see(s Seen) {
	x.route.status = 0
	x.sent.Store(s.wasSent())
	x.stage.Store(waiting)
	if s.Failure != "" {
		x.fail(x.route.failed(s.failure(x.attempt.Rotating), errOfClient))
		return
	}
	x.seen = &s
	x.arrival = arrival{resp: s.response(), took: cmp.Or(s.Took, time.Since(x.began))} //nolint:bodyclose // it has none
	x.classify()
	x.sample = nil // without their bodies, all pages would look alike
}

// declaredEvidence returns the evidence of Seen.Declared. After a redirect, a ban may be that of another site.
func (x *exchange) declaredEvidence() blame.Evidence {
	if x.isDeclaredBan() && x.request.Response == nil {
		return blame.Banned
	}
	return x.evidenceOf(Verdict{Outcome: x.seen.Declared})
}

func (x *exchange) isDeclaredBan() bool { return x.seen != nil && x.seen.Declared == lease.Banned }
