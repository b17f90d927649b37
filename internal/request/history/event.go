package history

import (
	"crypto/sha256"
	"encoding/base64"
	"time"

	"github.com/proxyfleet/fleet/internal/request/blame"
	"github.com/proxyfleet/fleet/lease"
)

// version is that of the JSON form of events and replies. A change of their meaning raises it; clients of another version then use
// their own history.
const version = 1

// Digest stands for a text that may be long or secret. It is the same in every process, and empty for the empty text.
func Digest(text string) string {
	if text == "" {
		return ""
	}
	sum := sha256.Sum256([]byte(text))
	return base64.RawURLEncoding.EncodeToString(sum[:9])
}

// Keys identify a request. All texts but Target and Client are digests.
type Keys struct {
	blame.Place
	blame.Caller
	// Location is the URL alone, as a redirect would name it.
	Location string
	// Classified reports whether the client has its own classifier, so that nothing is compared.
	Classified bool `json:",omitzero"`
}

// event is something that a client has seen or wants to know. Its parts apply in the order of the fields.
type event struct {
	Visit string `json:",omitzero"`
	// Keys accompany each event that awaits a reply, so that a new leader can give one.
	Keys *Keys `json:",omitzero"`

	Open     bool           `json:",omitzero"`
	Hold     bool           `json:",omitzero"`
	Begin    *begin         `json:",omitzero"`
	Answer   *Answer        `json:",omitzero"`
	Retrying blame.Evidence `json:",omitzero"`
	End      *End           `json:",omitzero"`
	Look     *look          `json:",omitzero"`
	Admit    *begin         `json:",omitzero"` // like Begin, but only if the store admits the request now
	Notice   *Notice        `json:",omitzero"`
	Close    bool           `json:",omitzero"`
}

type begin struct {
	Lease, Proxy string `json:",omitzero"`
	Rotating     bool   `json:",omitzero"`
}

func beginOn(l lease.Lease) *begin { return &begin{l.ID, l.Proxy.FullName(), l.Proxy.Rotating} }

// Answer is an attempt that has ended. The history supplies its Number and Past.
type Answer struct {
	blame.Answer
	// Quota is what a page states.
	Quota lease.Quota `json:",omitzero"`
	// Canary is set when the answer comes again, with the result of Verdict.Check.
	Canary *blame.Evidence `json:",omitzero"`
}

// End is the result of a request.
type End struct {
	Attempts []blame.Attempt
	// GaveUp is the time after which the client has left, or 0.
	GaveUp  time.Duration `json:",omitzero"`
	Retries Retries       `json:",omitzero"`
	// Location is the digest of a URL whose next request should get the proxy of Lease, if any.
	Location, Lease string `json:",omitzero"`
}

// Retries are the arguments of [blame.Visit.Retried].
type Retries struct {
	Kind   blame.Evidence
	Count  int
	Waited time.Duration
	Cured  bool
}

type look struct {
	Proxy     string
	Suspected bool `json:",omitzero"`
}

// Notice is a report on a lease, or its release.
type Notice struct {
	Lease string
	// Report is nil for a release.
	Report *lease.Report `json:",omitzero"`
}

// reply answers the parts of an event.
type reply struct {
	Opening  Opening       `json:",omitzero"`
	Turn     Turn          `json:",omitzero"`
	Patience time.Duration `json:",omitzero"`
	Admitted bool          `json:",omitzero"`
	Verdict  Verdict       `json:",omitzero"`
	Prospect Prospect      `json:",omitzero"`
}

// Opening is what earlier requests say about a new one.
type Opening struct {
	Advice blame.Advice `json:",omitzero"`
	// Follows is the lease whose proxy it should get, if any.
	Follows string `json:",omitzero"`

	// These are set for a sticky session, whose attempts may share a lease. The times are those after which an answer is late.
	Repeat                 lease.Repeat  `json:",omitzero"`
	Patience, ExitPatience time.Duration `json:",omitzero"`
}

// Avoid returns the proxies that the first attempt outside a session uses only if no other is free. A suspicion moves no redirect.
func (o *Opening) Avoid() []string {
	if o.Follows != "" {
		return nil
	}
	return o.Advice.AvoidFirst
}

// Turn says when and where a request may be sent. The fields are results of the methods of [blame.Visit].
type Turn struct {
	Wait             blame.Wait    `json:",omitzero"`
	Bars             []blame.Bar   `json:",omitzero"`
	LastStart, Doubt time.Duration `json:",omitzero"`
	Part             string        `json:",omitzero"`
}

// Verdict is what follows from an answer. The fields are those of [blame.Verdict] and [blame.Attempt].
type Verdict struct {
	Past           blame.Past
	Compared, Held bool
	Check          blame.Canary
	// Reported are the refusals of this request that the history has just reported to the store.
	Reported []Reported
}

// Reported is a report on a lease.
type Reported struct {
	Lease  string
	Report lease.Report
}

// Prospect is the data from which a route decides on a retry. The fields are results of the methods of [blame.Visit].
type Prospect struct {
	HasServed  bool
	Budget     blame.Budget
	Bars       []blame.Bar
	QuotaReset time.Duration
}
