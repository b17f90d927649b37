package history

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/proxyfleet/fleet/internal/limit"
	"github.com/proxyfleet/fleet/internal/request/blame"
	"github.com/proxyfleet/fleet/lease"
)

const (
	// replyTimeout is how long a request waits for the server's history before it asks its own.
	replyTimeout = 3 * time.Second
	// settleTimeout is how long a response that is no page waits until the server knows of it.
	settleTimeout = 500 * time.Millisecond
)

// Visit is the history of one HTTP request. One goroutine calls Open, Hold, Acquire and Begin; the other methods are safe for
// concurrent use.
type Visit struct {
	Keys
	// Opening is set by Open.
	Opening

	client *Client
	link   *Link // nil unless a server has the history
	id     string

	create sync.Once
	local  *entry

	// What has come with an earlier call.
	turn     *Turn
	offer    *offer
	begun    string // the ID of a lease
	patience time.Duration
}

// offer is the store's answer to the request that has opened a visit.
type offer struct {
	grant lease.Grant
	err   error
}

func (v *Visit) entry() *entry {
	v.create.Do(func() { v.local = v.client.newEntry(v.Keys) })
	return v.local
}

// ask applies an event, and waits for the reply.
func (v *Visit) ask(ctx context.Context, ev event) reply {
	if v.link != nil {
		ev.Visit = v.id
		ev.Keys = &v.Keys
		bounded, cancel := context.WithTimeout(ctx, replyTimeout)
		defer cancel()
		if r, ok := v.link.ask(bounded, ev); ok {
			return r
		}
	}
	return v.entry().apply(ctx, &ev)
}

// tell applies an event. A server gets it in the background, and the reply is then zero.
func (v *Visit) tell(ev event) reply {
	if v.link == nil {
		return v.entry().apply(context.Background(), &ev)
	}
	ev.Visit = v.id
	v.link.add(ev, nil)
	return reply{}
}

// IsRemote reports whether a server has the history. Like Background and Settle, it accepts the nil Visit of a tunnel.
func (v *Visit) IsRemote() bool { return v != nil && v.link != nil }

// Open begins the visit.
func (v *Visit) Open(ctx context.Context) {
	v.opened(v.ask(ctx, event{Open: true, Hold: true}))
}

func (v *Visit) opened(r reply) {
	v.Opening = r.Opening
	v.turn = &r.Turn
}

// OpenWith is Open for a remote visit whose next call of the store is r, without a wait. The server completes r as the opening
// advises, and answers both in one call. Unless the request is held back, the next Acquire returns that answer.
func (v *Visit) OpenWith(ctx context.Context, r lease.Request) {
	rider := v.rider(event{Open: true, Hold: true, Begin: &begin{}})
	grant, err := v.ride(ctx, r, rider)
	switch {
	case rider.replied:
		v.opened(rider.reply)
	case errors.Is(err, lease.ErrNotSupported) && !v.link.isSupported():
		v.link = nil
		v.Open(ctx)
		return
	default:
		v.Open(ctx)
	}
	if err == nil { // a lease must not lie unused
		v.turn.Wait = blame.Wait{}
	}
	if v.turn.Wait.For == 0 {
		v.offer = &offer{grant, err}
	}
}

// OpenOn is Open for a remote visit that will probably use an open lease. The server admits it there in the same call, if nothing
// holds it back: see IsAdmitted.
func (v *Visit) OpenOn(ctx context.Context, l lease.Lease) {
	rider := v.rider(event{Open: true, Hold: true, Admit: beginOn(l)})
	rider.cargo = v.link.load()
	defer v.link.unload(rider)
	bounded, cancel := context.WithTimeout(ctx, replyTimeout)
	defer cancel()
	text, err := v.link.send(bounded, rider.Encode())
	if errors.Is(err, lease.ErrNotSupported) {
		v.link.Unsupported()
	}
	rider.Decode(text)
	if !rider.replied {
		rider.reply = v.entry().apply(ctx, &rider.event)
	}
	v.opened(rider.reply)
	if rider.reply.Admitted {
		v.begun = l.ID
		v.patience = rider.reply.Patience
	}
}

// IsAdmitted reports whether the store has already allowed the next attempt within a lease. It accepts the nil Visit.
func (v *Visit) IsAdmitted(l lease.Lease) bool { return v != nil && v.begun == l.ID }

// PaceKey returns the target for [lease.Pacer.Admit] after a turn. Only a store that has the history knows the keys of parts; another
// would find no rule for them. It accepts the nil Visit.
func (v *Visit) PaceKey(target string, t Turn) string {
	if v == nil || t.Part == "" {
		return target
	}
	if _, slot := v.client.local(); v.link == nil && slot == &v.client.own {
		return target
	}
	return limit.Part(target, t.Part)
}

// Hold is [blame.Visit.Hold].
func (v *Visit) Hold(ctx context.Context) Turn {
	if t := v.turn; t != nil {
		v.turn = nil
		return *t
	}
	return v.ask(ctx, event{Hold: true}).Turn
}

// Acquire calls the store. begins reports whether an attempt directly follows the grant.
func (v *Visit) Acquire(ctx context.Context, r lease.Request, begins bool) (lease.Grant, error) {
	if o := v.offer; o != nil {
		v.offer = nil
		return o.grant, o.err
	}
	if v.link == nil {
		r.Part = v.entry().part()
		return v.client.store.Acquire(ctx, r)
	}
	var ev event
	if begins {
		ev.Begin = &begin{}
	}
	return v.ride(ctx, r, v.rider(ev))
}

func (v *Visit) ride(ctx context.Context, r lease.Request, rider *Rider) (lease.Grant, error) {
	if r.Wait <= 0 { // Flush waits for the cargo
		rider.cargo = v.link.load()
		defer v.link.unload(rider)
	}
	grant, err := v.client.store.Acquire(context.WithValue(ctx, riderKey{v.link}, rider), r)
	if rider.replied && rider.event.Begin != nil && len(grant.Leases) > 0 {
		v.begun = grant.Leases[0].ID
		v.patience = rider.reply.Patience
	}
	return grant, err
}

// Begin notes an attempt, and returns the time after which its answer is late, or 0 if that is unknown.
func (v *Visit) Begin(l lease.Lease) (patience time.Duration) {
	if v.begun == l.ID {
		v.begun = ""
		return v.patience
	}
	r := v.tell(event{Begin: beginOn(l)})
	switch {
	case v.link == nil:
		return r.Patience
	case l.Proxy.Rotating:
		return v.ExitPatience
	}
	return v.Patience
}

// Weigh notes an answer. It waits for a server only after a failure that needs a comparison.
func (v *Visit) Weigh(ctx context.Context, a Answer) Verdict {
	if a.Evidence.Ambiguous() {
		return v.ask(ctx, event{Answer: &a}).Verdict
	}
	return v.tell(event{Answer: &a}).Verdict
}

// Prospect returns what is known about retries after a kind of failure.
func (v *Visit) Prospect(ctx context.Context, kind blame.Evidence) Prospect {
	return v.ask(ctx, event{Retrying: kind}).Prospect
}

// End notes the result of the request.
func (v *Visit) End(e End) { v.tell(event{End: &e}) }

// Looked is [blame.Visit.Looked].
func (v *Visit) Looked(proxy string, suspected bool) { v.tell(event{Look: &look{proxy, suspected}}) }

// Complete adds to a report what the history knows. A server does that itself.
func (v *Visit) Complete(r lease.Report) lease.Report {
	if v.link != nil {
		return r
	}
	return v.entry().complete(r)
}

// Background returns a context with which the client of a server queues a report or a release behind the events of the visit.
func (v *Visit) Background(ctx context.Context) context.Context {
	if !v.IsRemote() {
		return ctx
	}
	return context.WithValue(ctx, visitKey{v.link}, v.id)
}

// Settle waits for a moment until a server knows the events so far, because they concern the client's next call.
func (v *Visit) Settle() {
	if v.IsRemote() {
		ctx, cancel := context.WithTimeout(context.Background(), settleTimeout)
		defer cancel()
		_ = v.link.Flush(ctx) // the events still go out
	}
}

// Close lets a server forget the visit. Later events begin it anew.
func (v *Visit) Close() {
	if v.link != nil {
		v.tell(event{Close: true})
	}
}
