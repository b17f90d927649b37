package history

import (
	"context"
	"encoding/json"
	"slices"
)

// Rider is an event that travels with a request for a lease. It passes in the context, so that the decorators of a store still see
// the call. A nil Rider carries nothing.
type Rider struct {
	event   event
	cargo   *cargo // or nil
	reply   reply
	replied bool
}

type riderKey struct{ link *Link }

func (v *Visit) rider(ev event) *Rider {
	ev.Visit = v.id
	ev.Keys = &v.Keys
	return &Rider{event: ev}
}

// Rider returns that of a call, or nil.
func (l *Link) Rider(ctx context.Context) *Rider {
	r, _ := ctx.Value(riderKey{l}).(*Rider)
	return r
}

// Opens reports whether the request for a lease is incomplete without the rider.
func (r *Rider) Opens() bool { return r != nil && r.event.Open }

// Encode returns the argument for [Server.Acquire].
func (r *Rider) Encode() json.RawMessage {
	if r == nil {
		return nil
	}
	var all []queued
	if r.cargo != nil {
		all = slices.Clip(r.cargo.events)
	}
	text, _ := encodeBatch(append(all, newQueued(r.event, nil)))
	return text
}

// Decode takes the result of [Server.Acquire], which may be empty.
func (r *Rider) Decode(text []byte) {
	if r == nil {
		return
	}
	if replies := decodeReplies(text); len(replies) == 1 {
		r.reply = replies[0]
		r.replied = true
	}
}
