package history

import (
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/proxyfleet/fleet/internal/request/blame"
	"github.com/proxyfleet/fleet/lease"
)

// maxText bounds each text of an event that a history may keep, in bytes. The namespace/name of a proxy fits.
const maxText = 320

// ErrInvalid marks a batch that no client of this version sends.
var ErrInvalid = errors.New("history")

// batch is what a client sends.
type batch struct {
	Version int
	Events  []event
}

// MarshalJSON leaves out the zero fields of the report, because decoding is a large part of what a page costs the server.
func (n Notice) MarshalJSON() ([]byte, error) {
	type report struct {
		Outcome    lease.Outcome
		Target     string        `json:",omitzero"`
		RetryAfter time.Duration `json:",omitzero"`
		Detected   bool          `json:",omitzero"`
		Took       time.Duration `json:",omitzero"`
		Confirmed  bool          `json:",omitzero"`
		Quota      lease.Quota   `json:",omitzero"`
		Part       string        `json:",omitzero"`
	}
	return json.Marshal(struct {
		Lease  string
		Report *report `json:",omitzero"`
	}{n.Lease, (*report)(n.Report)})
}

// replies is what a server answers, for each event with keys.
type replies struct {
	Now     time.Time
	Replies []reply
}

func encodeReplies(all []reply) json.RawMessage {
	text, _ := json.Marshal(replies{time.Now(), all}) // it has only plain data
	return text
}

// decodeReplies converts the times of the server to the clock of this process. It returns nil for an invalid text.
func decodeReplies(text []byte) []reply {
	var r replies
	if json.Unmarshal(text, &r) != nil {
		return nil
	}
	for _, reply := range r.Replies {
		for _, bars := range [...][]blame.Bar{reply.Turn.Bars, reply.Prospect.Bars} {
			for i, bar := range bars {
				bars[i].Until = time.Now().Add(bar.Until.Sub(r.Now))
			}
		}
	}
	return r.Replies
}

// decodeBatch returns the events of a client. The error is [ErrInvalid], or [lease.ErrNotSupported] for another version.
func decodeBatch(text []byte) ([]event, error) {
	var b batch
	err := json.Unmarshal(text, &b)
	switch {
	case b.Version > 0 && b.Version != version:
		return nil, lease.ErrNotSupported
	case err != nil:
		return nil, fmt.Errorf("%w: %w", ErrInvalid, err)
	case b.Version != version:
		return nil, fmt.Errorf("%w: Version must be %d", ErrInvalid, version)
	}
	for i := range b.Events {
		if field := b.Events[i].invalidField(); field != "" {
			return nil, fmt.Errorf("%w: Events[%d].%s has a text of over %d bytes or an impossible value", ErrInvalid, i, field, maxText)
		}
	}
	return b.Events, nil
}

// invalidField names a part of an event that is beyond the limits, or returns "".
func (ev *event) invalidField() string {
	for _, part := range [...]struct {
		name  string
		valid bool
	}{
		{"Visit", fits(ev.Visit)},
		{"Keys", ev.Keys == nil || ev.Keys.isValid()},
		{"Begin", ev.Begin.isValid()},
		{"Admit", ev.Admit.isValid()},
		{"Answer", ev.Answer == nil || ev.Answer.isValid()},
		{"End", ev.End == nil || ev.End.isValid()},
		{"Look", ev.Look == nil || fits(ev.Look.Proxy)},
		{"Notice", ev.Notice == nil || ev.Notice.isValid()},
	} {
		if !part.valid {
			return part.name
		}
	}
	return ""
}

func (b *begin) isValid() bool { return b == nil || fits(b.Lease, b.Proxy) }

func (k *Keys) isValid() bool {
	return fits(k.Target, k.Host, k.Section, k.URL, k.Location, k.Client, k.Process, k.Keys, k.Details)
}

func (a *Answer) isValid() bool {
	return fits(a.Proxy, a.Lease) && a.Evidence.IsValid() && min(a.Took, a.RetryAfter, a.Reset) >= 0 && a.Spent >= 0 && isPossible(a.Quota)
}

func (e *End) isValid() bool {
	tooLong := func(a blame.Attempt) bool { return !fits(a.Proxy) }
	return fits(e.Lease) && e.Retries.Kind.IsValid() && !slices.ContainsFunc(e.Attempts, tooLong)
}

func (n *Notice) isValid() bool {
	r := n.Report
	return r == nil || (fits(r.Target, r.Part) && isPossible(r.Quota))
}

func isPossible(q lease.Quota) bool {
	return 0 <= q.Remaining && q.Remaining <= q.Limit && q.Reset >= 0
}

func fits(texts ...string) bool {
	return !slices.ContainsFunc(texts, func(text string) bool { return len(text) > maxText })
}
