package history

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/proxyfleet/fleet/internal/recent"
	"github.com/proxyfleet/fleet/internal/request/blame"
	"github.com/proxyfleet/fleet/lease"
)

// entryLife is how long a server remembers a request that its client does not close.
const entryLife = 10 * time.Minute

// Server applies the events of other processes to the history of a store. It is safe for concurrent use.
//
// The owner in its methods is the name of the caller's token. It keeps a client from the leases of another.
type Server struct {
	client  *Client
	entries recent.Map[entryKey, *entry]
}

type entryKey struct{ owner, visit string }

// NewServer returns a server for a store.
func NewServer(store lease.Store) *Server {
	return &Server{client: NewClient(store, func(ctx context.Context, on lease.Lease, r lease.Report) {
		_ = store.Report(ctx, on.ID, r) // the lease may be too old, and a failed log fails the next grant
	})}
}

// find returns the entry of an event, or nil if that is unknown and the event has no keys.
func (s *Server) find(owner string, ev *event) (e *entry) {
	key := entryKey{owner, ev.Visit}
	switch {
	case ev.Close:
		return s.entries.Take(key)
	case ev.Keys == nil:
		return s.entries.Get(key)
	}
	s.entries.Update(key, entryLife, func(known *entry) *entry {
		e = known
		if e == nil {
			k := *ev.Keys
			k.Client = owned(owner, k.Client)
			e = s.client.newEntry(k)
		}
		return e
	})
	return e
}

// owned returns the name of a client that reaches the server with the token of owner.
func owned(owner, client string) string {
	if owner == "" || client == "" {
		return owner + client
	}
	return owner + "/" + client
}

// Apply applies a batch of a [Link]. The error is [ErrInvalid], [lease.ErrNotSupported], or that of the store.
func (s *Server) Apply(ctx context.Context, owner string, text []byte) (json.RawMessage, error) {
	events, err := decodeBatch(text)
	if err != nil {
		return nil, err
	}
	var all []reply
	for i := range events {
		ev := &events[i]
		e := s.find(owner, ev)
		var r reply
		if e != nil {
			r = e.apply(ctx, ev)
		}
		if ev.Keys != nil {
			all = append(all, r)
		}
		if ev.Notice != nil {
			err = cmp.Or(err, s.notify(ctx, e, *ev.Notice))
		}
	}
	return encodeReplies(all), err
}

// notify passes a notice to the store, and returns an error if it should come again. e may be nil.
func (s *Server) notify(ctx context.Context, e *entry, n Notice) error {
	if n.Report == nil {
		return s.client.store.Release(ctx, n.Lease)
	}
	report := *n.Report
	if e != nil {
		report = e.complete(report)
	} else {
		report.Quota = lease.Quota{} // only the history knows whose it is
	}
	err := s.client.store.Report(ctx, n.Lease, report)
	if errors.Is(err, lease.ErrUnknown) || errors.Is(err, lease.ErrInvalidResult) {
		return nil
	}
	return err
}

// Acquire calls the store with a request that has a [Rider]. A [*lease.NoMatch] comes with a reply, too. The other errors are those
// of Apply.
func (s *Server) Acquire(ctx context.Context, owner string, rider []byte, r lease.Request) (lease.Grant, json.RawMessage, error) {
	events, err := decodeBatch(rider)
	if err != nil {
		return lease.Grant{}, nil, err
	}
	if len(events) != 1 || events[0].Keys == nil || events[0].Close {
		return lease.Grant{}, nil, fmt.Errorf("%w: Events must be one event with Keys", ErrInvalid)
	}
	ev := &events[0]
	e := s.find(owner, ev)
	said := e.apply(ctx, &event{Open: ev.Open, Hold: ev.Hold})
	if wait := said.Turn.Wait.For; wait > 0 {
		return lease.Grant{}, encodeReplies([]reply{said}), &lease.NoMatch{RetryAfter: wait}
	}
	if ev.Open && !e.keys.Session {
		barred, _ := blame.Barred(said.Turn.Bars)
		r.Exclude = slices.Concat(r.Exclude, barred, said.Opening.Avoid())
		r.Follows = said.Opening.Follows
	}
	r.Part = e.part()
	grant, err := s.client.store.Acquire(ctx, r)
	if ev.Begin != nil && len(grant.Leases) > 0 {
		said.Patience = e.apply(ctx, &event{Begin: beginOn(grant.Leases[0])}).Patience
	}
	return grant, encodeReplies([]reply{said}), err
}
