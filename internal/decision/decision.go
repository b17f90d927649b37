// Package decision records what the fleet has decided about each target, and why.
//
// Packages blame and pace change each state in one function, which takes a [Reason] and passes the change to a [Recorder]. A [Log] keeps the latest
// records for "proxyfleet explain" and the status page, and writes them to a logger.
//
// Any viewer may read the records. They name no URL, client, session or key.
package decision

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/proxyfleet/fleet/internal/limit"
	"github.com/proxyfleet/fleet/internal/text/amount"
)

// Reason is why a state has changed, in the words of the manual.
type Reason struct {
	format  string
	figures []any
}

// Because returns a reason with the figures behind it. Reasons with the same format are alike. Figures cost an allocation, so the path of a page
// passes them only if the state changes.
func Because(format string, figures ...any) Reason { return Reason{format, figures} }

// String returns the text, with rounded durations.
func (r Reason) String() string {
	figures := slices.Clone(r.figures)
	for i, figure := range figures {
		if d, ok := figure.(time.Duration); ok {
			figures[i] = amount.Duration(d)
		}
	}
	return fmt.Sprintf(r.format, figures...)
}

// Count is a figure that is printed with its noun, such as "1 page" or "3 addresses".
type Count struct {
	n    int
	noun string
}

// N returns a count of a noun in the singular.
func N(n int, noun string) Count { return Count{n, noun} }

// String implements [fmt.Stringer].
func (c Count) String() string {
	switch {
	case c.n == 1:
		return "1 " + c.noun
	case strings.HasSuffix(c.noun, "s"):
		return fmt.Sprint(c.n, " ", c.noun, "es")
	}
	return fmt.Sprint(c.n, " ", c.noun, "s")
}

// Subject is a target, or a part of one.
type Subject struct {
	Target, Part string
	// Fallback reports whether only its fallback proxies are meant.
	Fallback bool
}

// Record is one change of a state.
type Record struct {
	Time time.Time
	Subject
	// Address is the name of a proxy, or "" if the state is that of the whole subject.
	Address  string
	From, To string
	Reason   Reason
	// Count is the number of like changes of addresses that it stands for. The other fields are those of the first.
	Count int
}

// Text returns the reason, with the part and the addresses that it is about.
func (r Record) Text() string {
	var about []string
	if r.Part != "" {
		about = append(about, strings.ToLower(limit.Describe(r.Part)))
	}
	if r.Fallback {
		about = append(about, "fallback proxies")
	}
	switch {
	case r.Count > 1:
		about = append(about, fmt.Sprint(r.Count, " times, first at ", r.Address))
	case r.Address != "":
		about = append(about, r.Address)
	}
	if len(about) == 0 {
		return r.Reason.String()
	}
	return r.Reason.String() + " (" + strings.Join(about, "; ") + ")"
}

// Recorder adds the records of one subject to a log. The zero value drops them.
type Recorder struct {
	Log *Log
	Subject
}

// Change records a change of the subject. It does nothing if the two states are the same.
func (r Recorder) Change(from, to string, why Reason) { r.ChangeAddress("", from, to, why) }

// ChangeAddress is like Change, for one address.
func (r Recorder) ChangeAddress(proxy, from, to string, why Reason) {
	if r.Log != nil && from != to {
		r.Log.add(Record{Subject: r.Subject, Address: proxy, From: from, To: to, Reason: why, Count: 1})
	}
}
