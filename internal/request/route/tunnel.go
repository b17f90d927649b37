package route

import (
	"cmp"
	"context"
	"errors"
	"net"
	"time"

	"github.com/proxyfleet/fleet/internal/network/destination"
	"github.com/proxyfleet/fleet/internal/network/dial"
	"github.com/proxyfleet/fleet/internal/network/forward"
	"github.com/proxyfleet/fleet/internal/request/classify"
	"github.com/proxyfleet/fleet/internal/request/history"
	"github.com/proxyfleet/fleet/internal/request/upstream"
	"github.com/proxyfleet/fleet/lease"
	"github.com/proxyfleet/fleet/traffic"
)

// promptEnd separates a site that turns a connection away from one that closes an unused connection, and a client that cancels from
// one that has waited in vain.
const promptEnd = 2 * time.Second

var errOverdue = errors.New("the tunnel must move to another proxy")

// Tunnel is a connection through a proxy to a destination. Its attempt ends with the first byte of the site, because many proxies
// confirm a tunnel before they have connected. Only opening it can be retried.
type Tunnel struct {
	route    *Route
	to       string
	usage    dial.Usage
	far      *upstream.Tunnel // nil unless it is open
	failure  *Error           // of the last attempt
	live     liveTunnel
	requests forward.Requests

	host         string // of to, if it has a session
	followsPages bool   // its session wants to know of its messages
}

func (t *Tunnel) open(ctx context.Context) *Error {
	r := t.route
	if r.session != nil {
		r.excluded.add(r.session.doubtedFor(t.to)...)
		t.host, _, _ = net.SplitHostPort(t.to)
		t.followsPages = !destination.IsBrowserService(t.host)
	}
	r.excluded.hostWorks = time.Since(r.router.exits.reached.Get(t.to)) < time.Minute // the last tunnel has then met only dead exits
	r.open(r.router.history.Tunnel(r.request.Target, t.to), t.to)
	err := r.run(ctx, t.dial)
	if r.attempts.count() > 0 {
		r.end = t.close
	}
	if t.far != nil {
		return nil
	}
	if r.attempts.count() > 0 {
		r.visit.End(history.End{Attempts: r.attempts.forBlame()})
		r.affinity.afterTunnel()
	}
	return cmp.Or(t.failure, r.unleased(ctx, err))
}

// dial is the try of the route. A tunnel that opens has no result yet.
func (t *Tunnel) dial(ctx context.Context, a *attempt) (*attempt, classify.Result) {
	r, rt := t.route, t.route.router
	began := time.Now()
	a.flow.Usage = &t.usage
	far, failure := rt.pool.Tunnel(ctx, rt.sender.via(&r.request, a), t.to, &t.usage)
	if failure == nil {
		t.far = far
		rt.exits.noteTunnel(a)
		return a, classify.Result{}
	}
	rules := classify.Rules{Rotating: a.rotating}
	e := rules.Explain(failure)
	e.Proxy, e.Target = a.proxy, r.request.Target
	e.Attempts = r.attempts.count()
	t.failure = rt.exits.weighAccount(e)
	rt.sender.observer.observeFailure(a, t.failure, time.Since(began))
	rt.meter.Close(&a.flow)
	return a, rules.Failure(t.failure, false)
}

// Relay copies between the client and the destination until the tunnel or ctx ends.
func (t *Tunnel) Relay(ctx context.Context, client forward.End) {
	r, began := t.route, time.Now()
	waiting, stopWaiting := context.WithCancel(context.WithoutCancel(ctx))
	defer stopWaiting()
	relay := t.newRelay(client)
	t.live = liveTunnel{
		relay: relay, lease: r.attempts.last().lease, target: r.request.Target, host: t.host,
		table: &r.router.tunnels, stopWaiting: stopWaiting,
	}
	relay.Deserted = stopWaiting
	relay.Sending = func(message []byte, answered bool) error { return t.pace(waiting, message, answered) }
	relay.Answered = func() {
		r.record.firstByte = time.Since(r.record.began)
		r.record.count(traffic.OK)
		t.conclude(true)
	}
	defer context.AfterFunc(ctx, t.live.stop)()
	defer t.live.watchFallback()()
	defer t.register()()
	relay.Relay()
	t.live.notePause()
	switch sent, received := relay.Bytes(); {
	case t.isUnanswered(time.Since(began)):
		r.router.sender.observer.observeUnanswered(r.attempts.last(), traffic.Failed)
		r.record.count(traffic.Broken)
		t.conclude(false)
	case sent+received == 0:
		r.record.result = traffic.Unused
	case received > 0 && relay.WasReset():
		r.record.result = traffic.Broken
	}
}

// newRelay returns the relay between the client and the open tunnel, and registers it with the meter. Where possible it unwraps the
// counting connection, so that the relay can splice. The meter then reads the relay's counts.
func (t *Tunnel) newRelay(client forward.End) *forward.Tunnel {
	rt, flow := t.route.router, &t.route.attempts.last().flow
	conn, bare := dial.Uncounted(t.far.Conn)
	relay := rt.tunnels.relays.New(client, forward.End{Conn: conn, Ahead: t.far.Ahead})
	if bare {
		flow.Bypass(relay, len(t.far.Ahead))
	}
	flow.Conn = relay
	rt.meter.Open(flow)
	return relay
}

// register lets the tunnel be closed from outside: by its session, or without one by a request that needs its lease. Without a
// session it also has the tunnel watched for idleness, so that no pool grows for it.
func (t *Tunnel) register() (undo func()) {
	r, rt := t.route, t.route.router
	if r.session != nil {
		r.session.addTunnel(&t.live)
		return func() { r.session.removeTunnel(&t.live, r.attempts.last().result.Kind == classify.Served) }
	}
	rt.leases.room.Add(&t.live)
	rt.idle.Track(&t.live, t.live.lease)
	return func() {
		rt.idle.Track(&t.live, nil)
		rt.leases.room.Remove(&t.live)
	}
}

// isUnanswered reports whether a tunnel has ended without a byte that the site owed.
func (t *Tunnel) isUnanswered(lasted time.Duration) bool {
	switch sent, received := t.live.relay.Bytes(); {
	case received > 0, t.live.stopped.Load(), t.usage.Err() != nil:
		return false
	case lasted < promptEnd:
		return t.live.relay.HungUp()
	default:
		return sent > 0
	}
}

// conclude ends the attempt. As a rule it reports no success, because the answer inside may be a ban.
func (t *Tunnel) conclude(answered bool) {
	r, a := t.route, t.route.attempts.last()
	if answered {
		r.leaser.adopt(a.lease) // before a report takes the session off its lease
	}
	r.finish(context.Background(), a, classify.Tunnel(answered)) // the client has the tunnel, so nothing is retried
	r.visit.End(history.End{Attempts: r.attempts.forBlame()})
	dead := r.affinity.afterTunnel()
	if dead {
		r.session.countDeadTunnel(a.lease, t.to)
	}
}

// pace returns when a message of the client may pass. An error ends the tunnel, so that the client opens one with a new lease.
func (t *Tunnel) pace(ctx context.Context, message []byte, answered bool) error {
	another := t.requests.Another(message, answered)
	t.live.multiplexed.Store(t.requests.Multiplexed())
	if t.followsPages {
		t.route.session.noteMessage(&t.live)
	}
	owesTurn := t.route.acquirer.owesTurn
	t.route.acquirer.owesTurn = false
	switch {
	case owesTurn && !t.requests.Multiplexed(): // the client is no browser after all
		return t.admit(ctx)
	case !another:
		return nil
	case t.live.overdue.Load():
		return errOverdue
	case t.requests.Multiplexed():
		t.warnIfPaced()
		return nil
	}
	flow, began := &t.route.attempts.last().flow, time.Now()
	err := t.admit(ctx)
	flow.Held.Add(time.Since(began).Milliseconds())
	if err == nil {
		flow.Further.Add(1)
	}
	return err
}

// admit waits for the turn of a further request. Now and then it also asks whether another gateway has moved the session.
func (t *Tunnel) admit(ctx context.Context) error {
	s, l, target := t.route.session, t.live.lease, t.live.target
	if s == nil {
		return l.Admit(ctx, target, forward.IdleTimeout)
	}
	s.presumeServed(l, &t.route.request)
	due := s.beginCheck(l)
	if !due {
		return l.Admit(ctx, target, forward.IdleTimeout)
	}
	err := l.AdmitChecked(ctx, target, forward.IdleTimeout)
	if errors.Is(err, lease.ErrProxyGone) {
		s.leaveUnadmitted(l, &t.route.request, err)
	}
	return err
}

func (t *Tunnel) warnIfPaced() {
	rt, target := t.route.router, t.live.target
	if paced, _ := t.live.lease.Paces(target); !paced || rt.tunnels.turns.Get(target) {
		return
	}
	first := rt.tunnels.warned.add(target)
	if first {
		rt.cfg.Logger.Warn("a client offers HTTP/2, so the requests in its tunnels are not paced: "+
			"have it ask for its turn at http://proxyfleet.invalid/turn before each page, or make it use HTTP/1.1", "target", target)
	}
}

func (t *Tunnel) close() {
	if t.far != nil {
		t.far.Close()
		t.far = nil
	}
	r, a := t.route, t.route.attempts.last()
	r.router.meter.Close(&a.flow)
	r.record.count(resultFor(a.result.Kind))
	a.release()
}
