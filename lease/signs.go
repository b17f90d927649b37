package lease

import (
	"context"
	"strings"
)

// Signs mark a response as a refusal. One sign that matches is enough. The zero value matches nothing.
type Signs struct {
	// Status is the status of the response. Defaults to none.
	Status int
	// Header is the name of a header, or "Name: text" if its value must contain a text. Case is ignored. Defaults to none.
	Header string
	// Redirect is a prefix of the path that a redirect leads to, such as "/captcha". Defaults to none.
	Redirect string
	// Text occurs in the beginning of the body, after decompression. Defaults to none.
	Text string
}

// SignStore is a [Store] that shows the signs of its rules.
type SignStore interface {
	// Signs returns the signs in force. The caller keeps them for a few seconds, and for longer while calls fail. It is safe for
	// concurrent use. The error is [ErrNotReady], or [ErrNotSupported] if a remote store is too old.
	Signs(ctx context.Context) (SignTable, error)
}

// SignTable holds Rule.Blocked by Rule.Name. It includes the rules without signs, which hide those with a shorter suffix, unless no
// rule has any.
type SignTable map[string]Signs

// Of returns the signs of the rule that applies to a target.
func (t SignTable) Of(target string) Signs {
	if len(t) == 0 || target == "" {
		return Signs{}
	}
	if s, ok := t[target]; ok {
		return s
	}
	for suffix := target; suffix != ""; _, suffix, _ = strings.Cut(suffix, ".") {
		if s, ok := t["*."+suffix]; ok {
			return s
		}
	}
	return t["*"]
}

var _ SignStore = (*Memory)(nil)

// Signs implements [SignStore].
func (m *Memory) Signs(context.Context) (SignTable, error) {
	table, used := SignTable{}, false
	for _, r := range m.Rules() {
		table[r.Name], used = r.Blocked, used || r.Blocked != Signs{}
	}
	if !used {
		return SignTable{}, nil
	}
	return table, nil
}
