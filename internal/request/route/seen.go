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

// WantedHeaders returns the names, in lower case, of the headers that the verdict on a response depends on.
func WantedHeaders(signs lease.Signs) []string {
	names := slices.Concat(quota.Headers(), blockpage.ChallengeHeaders(), dial.SignHeaders(), []string{"Server", "X-Squid-Error"})
	if name, _, _ := strings.Cut(signs.Header, ":"); name != "" && !strings.EqualFold(name, "Set-Cookie") {
		names = append(names, name)
	}
	for i, name := range names {
		names[i] = strings.ToLower(name)
	}
	return names
}

func (s Seen) response() *http.Response {
	return &http.Response{StatusCode: s.Status, Header: s.Header, Body: http.NoBody}
}

func (s Seen) wasSent() bool { return s.Failure != NoConnection && s.Failure != NoTunnel }

func (s Seen) failure() Error {
	switch s.Failure {
	case NoConnection:
		return Error{By: Proxy, Doing: "opening a connection", evidence: blame.Unusable}
	case NoTunnel:
		return refusalFailure(s.Status)
	case NoResponse:
		return Error{By: Target, Doing: "waiting for the response", evidence: blame.Unanswered, shed: true}
	case BrokenBody:
		return Error{By: Target, Doing: "reading the body", evidence: blame.SiteError}
	default:
		return abandoned()
	}
}

// verdictAlone is the verdict on an attempt whose request is unknown. It retries only what the site cannot have executed.
func (s Seen) verdictAlone() Verdict {
	switch {
	case s.Failure != "":
		return Verdict{VerdictOnFailure(s.failure().By).Outcome, !s.wasSent()}
	case s.Declared != "", s.Blocked:
		return Verdict{Outcome: cmp.Or(s.Declared, lease.Banned)}
	}
	return Verdict{VerdictOnResponse(s.response()).Outcome, s.Status == http.StatusTooManyRequests} //nolint:bodyclose // it has none
}

// see classifies what a client has seen.
func (x *exchange) see(s Seen) {
	x.route.status = 0
	x.sent.Store(s.wasSent())
	x.stage.Store(waiting)
	if s.Failure != "" {
		x.fail(x.route.failed(s.failure(), errOfClient))
		return
	}
	x.seen = &s
	x.arrival = arrival{resp: s.response(), took: cmp.Or(s.Took, time.Since(x.began))} //nolint:bodyclose // it has none
	x.classify()
}

// declaredEvidence returns the evidence of Seen.Declared. After a redirect, a ban may be that of another site.
func (x *exchange) declaredEvidence() blame.Evidence {
	if x.isDeclaredBan() && x.request.Response == nil {
		return blame.Banned
	}
	return x.evidenceOf(Verdict{Outcome: x.seen.Declared})
}

func (x *exchange) isDeclaredBan() bool { return x.seen != nil && x.seen.Declared == lease.Banned }
